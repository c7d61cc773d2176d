//! The `<head>` of the HTML reports that have no scripts.

use maud::{Html, html};

/// Forbids scripts and network requests, in case untrusted text ever escapes into the markup.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";

/// Renders a `<head>` with the shared style sheet, followed by `style`.
pub(crate) fn head(title: &Html, style: &'static str) -> Html {
    html! {
        head {
            meta charset="utf-8";
            meta name="generator" content="zabsim";
            meta http-equiv="Content-Security-Policy" content=(POLICY);
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (title) }
            style {
                (Html::from_already_escaped_const(include_str!("look.css")))
                (Html::from_already_escaped_const(style))
            }
        }
    }
}
