//! The images that this process has opened. A reference keeps its image until the process exits or
//! the unpacked files are damaged, so rebuilding the image does not affect the runs in progress.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use zabsim_engine::environment::real_time;
use zabsim_images::Image;
use zabsim_programs::{cache, machine_problem};
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// The time between routine checks for damage, as a multiple of the duration of one.
const CHECK_INTERVAL: u32 = 30;

fn opened() -> MutexGuard<'static, BTreeMap<String, Arc<Image>>> {
    static OPENED: Mutex<BTreeMap<String, Arc<Image>>> = Mutex::new(BTreeMap::new());
    OPENED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Opens an image, and unpacks it if it is not cached.
pub(crate) fn open_image(reference: &str) -> Result<Arc<Image>, Error> {
    let mut opened = opened();
    if let Some(image) = opened.get(reference) {
        return Ok(Arc::clone(image));
    }
    let cache = cache::subdirectory("images").map_err(|error| {
        error!("cannot unpack images in {error}").hint("set XDG_CACHE_HOME to another directory")
    })?;
    let image = zabsim_images::open(reference, &cache)
        .map_err(|error| Error::from(error.problem).hint(error.hint))?;
    Ok(Arc::clone(
        opened.entry(reference.into()).or_insert(image.into()),
    ))
}

/// Returns the digest of an image, or `None` if it cannot be opened.
pub fn image_id(reference: &str) -> Option<String> {
    Some(open_image(reference).ok()?.id.clone())
}

/// Returns the references of the images that this process has opened.
pub fn opened_images() -> Vec<String> {
    opened().keys().cloned().collect()
}

/// Reports a problem of the machine if an opened image has changed. Its next use repairs it.
pub fn check_images() {
    opened().retain(|reference, image| {
        let is_intact = image.is_intact();
        if !is_intact {
            machine_problem::report(&format!(
                "the cached files of the image {} changed; repeat the run",
                quoted(reference)
            ));
        }
        is_intact
    });
}

/// Calls [`check_images`], unless that would take a noticeable share of the time.
pub(crate) fn check_images_if_due() {
    static DUE: Mutex<Option<Instant>> = Mutex::new(None);
    let mut due = DUE.lock().unwrap_or_else(PoisonError::into_inner);
    let now = real_time::now();
    if *due <= Some(now) {
        check_images();
        *due = Some(now + now.elapsed() * CHECK_INTERVAL);
    }
}
