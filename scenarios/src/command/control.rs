//! `zabsim control`: sends one command to a running `zabsim serve` or `zabsim record`.

use super::Output;
use serde_json::Value;
use std::net::SocketAddr;
use zabsim_live::serve::http::send_command;
use zabsim_types::run::HOLDERS_NOT_JUDGED;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
#[command(after_help = "\
Commands for `zabsim serve` (see `zabsim record --help` for the proxy's commands):
  'crash = \"leader\"'             inject any fault, written like a scenario's `do`
                                 (see `zabsim list format`)
  'pause = \"s1\"' 'for = \"5s\"'    inject a fault for a limited time
  'client_cut = \"/latch/n-0\"'    disconnect a client, identified by one of its ephemeral
                                 nodes, its session ID or its number in the report
  expire_session 0x10000…        expire a session, identified by its ID or an ephemeral node
  claim RESOURCE HOLDER          start a claim; two concurrent holders are a violation
                                 (options: for 5s, session 0x10000…, grace 2s)
  release RESOURCE HOLDER        end a claim
  reset                          undo all faults, end all sessions and empty the tree
  wait leader                    wait for a leader (also: `wait fault-free`,
                                 `wait session-gone 0x10000…`); add `for 5s` to set a timeout
  begin NAME                     begin a test
  end                            end the test and exit with its verdict

The exit codes are the same as for `zabsim run`.")]
pub(super) struct Arguments {
    /// Connect to this control address, which `zabsim serve` and `zabsim record` print at startup
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:2180")]
    at: SocketAddr,
    /// Send this command, or a fault with one TOML line per argument
    #[arg(required = true)]
    command: Vec<String>,
}

pub(super) fn control(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let Arguments { at, command } = arguments;
    let is_fault = command.iter().any(|field| field.contains('='));
    let text = command.join(if is_fault { "\n" } else { " " });
    let response = send_command(*at, &text).map_err(|error| {
        error!("cannot send the command to {at}: {error}").hint(
            "start `zabsim serve` or `zabsim record`, and pass its control address with \
             --at",
        )
    })?;
    let response: Value = serde_json::from_str(&response).map_err(|error| {
        error!("invalid response from {at}: {error}")
            .hint("pass the control address with --at, not a client address")
    })?;
    let code = response["exit_code"]
        .as_u64()
        .and_then(|code| u8::try_from(code).ok());
    if let Some(error) = response["error"].as_str() {
        return Err(Error::from(error).exit_code(code.unwrap_or(Error::USAGE)));
    }
    let text = match response["done"].as_str() {
        Some(done) => done.to_string(),
        None => format_verdict(&response),
    };
    output.print(&format!("{text}\n"));
    Ok(code.unwrap_or(0))
}

/// Renders the verdict in the response to `end`.
fn format_verdict(response: &Value) -> String {
    let field = |key: &str| response[key].as_str().unwrap_or_default().to_string();
    let mut text = format!("{}: {}", field("test"), field("verdict"));
    if let Some(message) = response["violation"]["message"].as_str() {
        let check = response["violation"]["check"].as_str().unwrap_or_default();
        text += &format!("; {check}: {message}");
    }
    if let Some(reason) = response["why"].as_str() {
        text += &format!(": {reason}");
    }
    if response["holders_judged"] == false {
        text += &format!("; {HOLDERS_NOT_JUDGED}");
    }
    text
}
