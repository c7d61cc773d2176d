//! Reads the DIGEST-MD5 accounts from the `Server` section of a JAAS file, which is Java's login
//! configuration.

use crate::Error;
use zabsim_wire::sasl::Accounts;

pub(crate) const HINT: &str = "a JAAS file for DIGEST-MD5 looks like: Server { \
    org.apache.zookeeper.server.auth.DigestLoginModule required user_app=\"secret\"; };";

pub(crate) const KERBEROS_HINT: &str =
    "use DigestLoginModule (DIGEST-MD5) in tests; `sasl` ACLs work the same way";

/// A token of a JAAS file.
#[derive(PartialEq)]
enum Token {
    /// A word or a quoted string.
    Text(String),
    /// One of `{`, `}`, `;` and `=`.
    Symbol(char),
}

/// Returns the accounts in the `user_NAME="password"` options of the `Server` section.
///
/// # Errors
/// Fails if a string or comment is not closed, or if the section has no accounts.
pub fn accounts(text: &str) -> Result<Accounts, Error> {
    use Token::{Symbol, Text};
    let tokens = tokens(text)?;
    let is_start = |pair: &[Token]| matches!(pair, [Text(name), Symbol('{')] if name == "Server");
    let Some(start) = tokens.windows(2).position(is_start) else {
        return Err(Error::new("there is no `Server` section", HINT));
    };
    let Some(length) = tokens[start..].iter().position(|one| *one == Symbol('}')) else {
        return Err(Error::new("the `Server` section is not closed", HINT));
    };
    let section = &tokens[start..start + length];
    let is_kerberos = |one: &Token| matches!(one, Text(name) if name.ends_with("Krb5LoginModule"));
    if section.iter().any(is_kerberos) {
        let problem = "zabsim does not support Kerberos (Krb5LoginModule)";
        return Err(Error::new(problem, KERBEROS_HINT));
    }
    let account = |option: &[Token]| match option {
        [Text(key), Symbol('='), Text(password)] => {
            Some((key.strip_prefix("user_")?.to_string(), password.clone()))
        }
        _ => None,
    };
    let accounts: Accounts = section.windows(3).filter_map(account).collect();
    match accounts.is_empty() {
        true => Err(Error::new("the `Server` section has no users", HINT)),
        false => Ok(accounts),
    }
}

/// Splits a JAAS file into tokens, without its comments. Fails if a string or comment is not
/// closed.
fn tokens(text: &str) -> Result<Vec<Token>, Error> {
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while let Some(first) = rest.chars().next() {
        let offset = text.len() - rest.len();
        let unclosed = |what: &str| {
            let line = 1 + text[..offset].matches('\n').count();
            Error::new(format!("the {what} on line {line} is not closed"), HINT)
        };
        let after = if let Some(comment) = rest.strip_prefix("/*") {
            comment
                .split_once("*/")
                .ok_or_else(|| unclosed("comment"))?
                .1
        } else if first == '/' {
            // As in Java, one slash starts a line comment.
            rest.split_once(['\n', '\r']).map_or("", |(_, after)| after)
        } else if matches!(first, '"' | '\'') {
            let (value, after) =
                split_string(&rest[1..], first).ok_or_else(|| unclosed("string"))?;
            tokens.push(Token::Text(value));
            after
        } else if "{};=".contains(first) {
            tokens.push(Token::Symbol(first));
            &rest[1..]
        } else {
            let end = rest.find(|c: char| c.is_whitespace() || "{};=/\"'".contains(c));
            let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
            tokens.push(Token::Text(word.to_string()));
            after
        };
        rest = after.trim_start();
    }
    Ok(tokens)
}

/// Returns the unescaped string before the closing `quote`, and the text after that quote. Returns
/// `None` if the string is not closed on the same line.
fn split_string(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            '\n' | '\r' => return None,
            '\\' => value.push(match letters.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                other => other,
            }),
            letter if letter == quote => return Some((value, letters.as_str())),
            letter => value.push(letter),
        }
    }
}
