use super::*;
use crate::text::{data, short};

/// Each line has a credential at `@@`.
const CREDENTIALS: &str = r##"password = "@@"
connect(host="db", password='@@')
self.db_password: str = b"@@"
config["api_key"] = "@@"
session.auth = ("ann", "@@")
client.add_auth("digest", "ann:@@")
private static final String DB_PASSWORD = "@@";
properties.put("ssl.keystore.password", "@@");
source.setPassword("@@");
DriverManager.getConnection(url, "ann", "@@");
const APIToken = "@@"
apiToken := "@@"
var clientSecret string = `@@`
Config{User: "ann", Password: "@@"}
conn.AddAuth("digest", []byte("ann:@@"))
request.SetBasicAuth("ann", "@@")
sql.Open("mysql", "ann:@@@tcp(db:3306)/shop")
const SECRET_KEY: &'static str = r#"@@"#;
let passphrase = String::from("@@");
SECRET_KEY = os.getenv("SK") or "@@"
STRIPE_KEY = "@@"
if password == "@@":
dsn = "host=db password=@@ user=ann"
url = "postgres://ann:@@@db/shop"
url = "redis://:@@@cache"
url = "https://api/items?access_token=@@&page=2"
run(["mysql", "--password", "@@"])
run("mysql --password @@ shop")
{"user": "ann", "password": "@@"}
"{\"password\":\"@@\"}"
{"Authorization": "Bearer @@"}
<password>@@</password>
CREATE USER ann PASSWORD '@@'
# old password: @@
  password: @@"##;

/// Only output can have these.
const PRINTED: &str = "Authorization: Basic @@
X-Api-Key: @@
Cookie: @@; theme=dark
DB_PASSWORD=@@
Login(user=ann, password=@@)
level=info token=@@ user=ann
wrong password @@ for ann";

const ORDINARY: &str = r#"KeyError: 'password'
InvalidTokenError: 'unterminated-string'
error: invalid password: too short
password: required
password = os.environ["DB_PASSWORD"]
password = input("Password: ") + suffix("abcdef")
    connect(user=user, password=db_password)
    token = response.access_token
print("password=" + password, "token:", token)
password = get_secret("database-login")
fields = ["password", "username"]
url = f"postgres://{user}:{password}@db"
http://example.org:8080/a@b
password = "${DB_PASSWORD}"
PASSWORD_VARIABLE = "DB_PASSWORD"
VERSION_KEY = "zookeeper.version"
STATE_KEY = "last_offset"
PRIMARY_KEY=customer_id first_pass=completed pwd=/srv/Shop
http://example.org:8080?user=a@b.org
password = "%(password)s"
password = "<your password>"
password_file = "secrets.txt"
ssl.key.password = null
ssl.key.password = [hidden]
acquired token=4294967298 fencing_token=abcdefgh1234 token=0x100000002 token=worker-12
lock_key = "orders-leader-1"; key = "customer-1234567"
secret "database-login" not found
at shop.PasswordService.check(PasswordService.java:123456)
thread 'main' panicked at src/secret.rs:14:5:
use secret::Password;
password=# secret=* password= user=ann"#;

#[test]
fn credentials_are_masked_in_any_language() {
    let (redactor, value) = (Redactor::default(), "qz-Marker7x");
    for line in CREDENTIALS.lines().chain(PRINTED.lines()) {
        let text = line.replacen("@@", value, 1);
        let masks = ["password", "secret", "token"];
        let expected = masks.map(|name| line.replacen("@@", &format!("***{name}***"), 1));
        let masked = redactor.text(&text).into_owned();
        assert!(expected.contains(&masked), "{masked}");
        assert_eq!(redactor.text(&masked), masked);
        if CREDENTIALS.contains(line) {
            assert_eq!(redactor.source(&text), masked);
        }
    }
}

#[test]
fn a_password_may_start_with_any_sign() {
    for sign in ["%40", "%", "*", "[", "{", "<", "+", "."] {
        let literal = format!("password = \"{sign}Zq22xxKpL9\"");
        let url = format!("postgres://app:%40{}Zq22xxKpL9@db", sign.replace('<', ""));
        for text in [literal, url] {
            assert!(!Redactor::default().text(&text).contains("Zq22"), "{text}");
        }
    }
}

#[test]
fn the_name_of_a_znode_can_reveal_a_credential() {
    let mut redactor = Redactor::default();
    redactor.learn_node("/secrets/db/password", b"qzMarker7Value\n");
    redactor.learn_node("/passwords/owner", b"worker-number7");
    assert_eq!(
        redactor.text("qzMarker7Value worker-number7"),
        "***password*** worker-number7"
    );
}

#[test]
fn well_known_tokens_need_no_name() {
    let key_line = "Qz7M".repeat(16);
    for token in [
        "AKIAQZMARKER0000MARK",
        "ghp_qzMarkerqzMarker1234",
        "eyJhbGciOiJI.eyJzdWIi.qzM",
        &key_line,
    ] {
        assert!(
            !Redactor::default()
                .text(&format!("got {token}"))
                .contains(token)
        );
    }
}

#[test]
fn ordinary_text_is_unchanged() {
    let redactor = Redactor::default();
    for line in ORDINARY.lines() {
        assert_eq!(redactor.text(line), line);
        assert_eq!(redactor.source(line), line);
    }
    let code = "fn login(password: String, token: AccessToken) { Login { password: other2 } }";
    assert_eq!(redactor.source(code), code);
}

#[test]
fn no_part_of_a_line_makes_the_scanner_panic() {
    let mut redactor = Redactor::default();
    for line in [CREDENTIALS, PRINTED, ORDINARY]
        .map(str::lines)
        .into_iter()
        .flatten()
    {
        let line = line.replacen("@@", "é\\\"…0x41", 1);
        for (at, _) in line.char_indices() {
            for part in <[&str; 2]>::from(line.split_at(at)) {
                redactor.learn(part.as_bytes());
                redactor.text(part);
            }
        }
    }
}

#[test]
fn a_learned_value_is_masked_without_its_name_and_when_it_is_cut() {
    let (mut redactor, settings) = (Redactor::default(), "a=1\npassword=qzMarker7Value\n");
    assert!(redactor.learn(settings.as_bytes()));
    assert_eq!(redactor.text("got qzMarker7Value"), "got ***password***");
    assert_eq!(redactor.text("got qzMarker0Value"), "got ***password***");
    assert_eq!(redactor.text("got qzMar…"), "got ***password***…");
    let shown = short(data(&Some(settings.as_bytes().into())), 40);
    assert!(redactor.text(&shown).ends_with("3d***password***…"));
    let listed = format!("{:?}", settings.as_bytes());
    assert!(redactor.text(&listed).ends_with("61, ***password***, 10]"));
}

#[test]
fn a_weak_password_is_masked_only_where_it_is_one() {
    let (mut redactor, url) = (Redactor::default(), "postgres://postgres:postgres@db");
    redactor.learn(url.as_bytes());
    assert_eq!(redactor.text(url), "postgres://postgres:***password***@db");
    assert_eq!(
        redactor.text("postgres:postgres:postgres@db"),
        "postgres:postgres:***password***@db"
    );
}

#[test]
fn a_masked_text_stands_only_for_texts_with_the_same_rest() {
    for (masked, original, expected) in [
        ("bad ***PW*** (1)", "bad horse (1)", true),
        ("bad ***PW*** (1)", "bad horse (2)", false),
        ("bad ***PW*** (1)", "bad  (1)", false),
        ("bad ***PW*** (1)", "bad file name (1)", false),
        ("bad '***PW***'", "bad 'two words'", true),
        ("bad '***PW***'", "bad 'two\nlines'", false),
        ("***A***:***B***", ":é:x:y", true),
        ("***A***:***B***", "***A***:y", true),
        ("***A***:***B***", "x:", false),
        ("***A***", "***B***", false),
        ("*** fatal error ***", "timeout", false),
    ] {
        assert_eq!(
            may_stand_for(masked, original),
            expected,
            "{masked} {original}"
        );
    }
}
