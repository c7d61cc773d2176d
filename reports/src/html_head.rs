//! The `<head>` of the HTML reports that have no scripts.

use maud::{Markup, PreEscaped, html};

/// Forbids scripts and network requests, in case untrusted text ever escapes into the markup.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";

/// Renders a `<head>` with the shared style sheet, followed by `style`.
pub(crate) fn head(title: &Markup, style: &str) -> Markup {
    html! {
        head {
            meta charset="utf-8";
            meta http-equiv="Content-Security-Policy" content=(POLICY);
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (title) }
            style { (PreEscaped(include_str!("look.css"))) (PreEscaped(style)) }
        }
    }
}
