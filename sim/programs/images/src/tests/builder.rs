//! Builds tar entries and images without validating them. A tar stream is a sequence of entries.

use std::io::Write;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{EntryType, Header};

pub fn entry(kind: u8, path: &str, data: &[u8], edit: &dyn Fn(&mut Header)) -> Vec<u8> {
    let mut header = Header::new_gnu();
    let mut bytes = Vec::new();
    if path.len() > 100 || path.contains('\0') {
        bytes = entry(b'L', "long", path.as_bytes(), &|_| ());
    } else {
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
    }
    header.set_entry_type(EntryType::new(kind));
    header.set_mode(0o555);
    header.set_size(data.len() as u64);
    edit(&mut header);
    header.set_cksum();
    bytes.extend(header.as_bytes());
    bytes.extend(data);
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

pub fn file(path: &str, data: impl AsRef<[u8]>) -> Vec<u8> {
    entry(b'0', path, data.as_ref(), &|_| ())
}

pub fn directory(path: &str) -> Vec<u8> {
    entry(b'5', path, b"", &|_| ())
}

fn link(kind: u8, path: &str, target: &str) -> Vec<u8> {
    [
        entry(b'K', "long", target.as_bytes(), &|_| ()),
        entry(kind, path, b"", &|_| ()),
    ]
    .concat()
}

pub fn symlink(path: &str, target: &str) -> Vec<u8> {
    link(b'2', path, target)
}

pub fn hard_link(path: &str, target: &str) -> Vec<u8> {
    link(b'1', path, target)
}

/// Returns a PAX header for the next entry. The record must have 6 to 95 bytes.
pub fn pax(record: &str) -> Vec<u8> {
    entry(
        b'x',
        "pax",
        format!("{} {record}\n", record.len() + 4).as_bytes(),
        &|_| (),
    )
}

pub fn gzip(data: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

/// Compresses `data` as several frames, each after a skippable frame.
pub fn zstd(data: &[u8]) -> Vec<u8> {
    let frame = |chunk| {
        ruzstd::encoding::compress_to_vec(chunk, ruzstd::encoding::CompressionLevel::Fastest)
    };
    data.chunks(700)
        .flat_map(|chunk| [b"P*M\x18\x01\0\0\0x".to_vec(), frame(chunk)].concat())
        .collect()
}

pub fn hex(data: impl AsRef<[u8]>) -> String {
    Sha256::digest(data)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

pub fn config(layers: &[Vec<u8>]) -> Value {
    let diff_ids: Vec<_> = layers
        .iter()
        .map(|layer| format!("sha256:{}", hex(layer)))
        .collect();
    json!({"os": "linux", "architecture": "amd64", "rootfs": {"diff_ids": diff_ids}})
}

/// The blobs of an OCI archive. The methods that add one return its descriptor.
#[derive(Default)]
pub struct Layout(Vec<u8>);

impl Layout {
    pub fn blob(&mut self, data: impl AsRef<[u8]>) -> Value {
        self.0
            .extend(file(&format!("blobs/sha256/{}", hex(&data)), &data));
        json!({"digest": format!("sha256:{}", hex(data))})
    }

    pub fn manifest(&mut self, config: &Value, layers: &[Vec<u8>]) -> Value {
        let layers: Vec<_> = layers.iter().map(|layer| self.blob(layer)).collect();
        let config = self.blob(config.to_string());
        self.blob(json!({"config": config, "layers": layers}).to_string())
    }

    pub fn index(&mut self, manifests: &[Value]) -> Value {
        self.blob(json!({"manifests": manifests}).to_string())
    }

    pub fn finish(&self, manifests: &[Value]) -> Vec<u8> {
        let index = file("index.json", json!({"manifests": manifests}).to_string());
        [self.0.clone(), file("oci-layout", "{}"), index].concat()
    }
}

pub fn image_with(config: &Value, layers: &[Vec<u8>]) -> Vec<u8> {
    let mut layout = Layout::default();
    let manifest = layout.manifest(config, layers);
    layout.finish(&[manifest])
}

pub fn image(layers: &[Vec<u8>]) -> Vec<u8> {
    image_with(&config(layers), layers)
}
