//! Reads and writes the claim keys of an explicit operation (`[[op]]`). `claims` states that the
//! client holds a resource once the operation succeeds, and `releases` ends that claim.
//! `as_holder_of` states that the client assumes it is the holder when it issues the operation.

use super::key_names::KeyNames;
use super::reader::{FormatError, Table, Value};
use super::source_locations::{SourceLocations, in_table};
use super::{Scenario, duration_text, quoted};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_support::suggest::did_you_mean;
use zabsim_types::{Op, error};
use zabsim_workloads::{ClaimKeys, Claimed, Recipe, Until, creates_sequential_node};

/// Reads the claim keys of an `[[op]]`.
pub(super) fn read(table: &Table<'_>, op: &Op) -> Result<ClaimKeys, FormatError> {
    let claims = table.get("claims");
    let claims = claims.map(|value| read_claimed(&value, op)).transpose()?;
    let (releases, holder) = (table.get("releases"), table.get("as_holder_of"));
    if let Some(holder) = &holder
        && !is_write(op)
    {
        return Err(holder
            .error("`as_holder_of` applies only to writes (create, set, delete, set_acl, multi)"));
    }
    Ok(ClaimKeys {
        claims,
        releases: releases.map(|value| name(&value)).transpose()?,
        as_holder_of: holder.map(|value| name(&value)).transpose()?,
    })
}

fn is_write(op: &Op) -> bool {
    matches!(
        op,
        Op::Create { .. }
            | Op::Delete { .. }
            | Op::SetData { .. }
            | Op::SetAcl { .. }
            | Op::Multi { .. }
    )
}

/// Reads the name of a claimed resource, which must not be blank.
pub(super) fn name(value: &Value<'_>) -> Result<String, FormatError> {
    match value.str()? {
        text if text.trim().is_empty() => Err(value.error(
            error!("the claim's name is empty").hint("name the resource, as in \"leadership\""),
        )),
        text => Ok(text.to_string()),
    }
}

/// Reads `claims`, which is either a name or a table with options.
fn read_claimed(value: &Value<'_>, op: &Op) -> Result<Claimed, FormatError> {
    if value.is_str() {
        return Ok(Claimed {
            what: name(value)?,
            in_turn: false,
            for_us: None,
            until: Until::default(),
        });
    }
    let table = value.table("`claims`")?;
    let in_turn = table.get_with_alias("when_first", "in_turn")?;
    let claimed = Claimed {
        what: name(&table.require("what")?)?,
        in_turn: in_turn.as_ref().map_or(Ok(false), |v| v.bool())?,
        for_us: table.optional("for", Value::duration_us)?,
        until: table
            .get("until")
            .map_or(Ok(Until::default()), |v| v.word(&Until::WORDS))?,
    };
    if let Some(in_turn) = in_turn
        && claimed.in_turn
        && !creates_sequential_node(op)
    {
        return Err(in_turn.error(
            error!("`when_first` (or `in_turn`) requires a sequential node").hint(
                "use do = { create \
             = \"/lock/x-\", mode = \"ephemeral_sequential\" }",
            ),
        ));
    }
    table.finish()?;
    Ok(claimed)
}

/// Appends the claim keys of an `[[op]]` in the form that `read` accepts.
pub(super) fn write(claim: &ClaimKeys, names: KeyNames, out: &mut String) {
    if let Some(claimed) = &claim.claims {
        let mut keys = vec![format!("what = {}", quoted(&claimed.what))];
        if claimed.in_turn {
            keys.push(format!("{} = true", names.pick("when_first", "in_turn")));
        }
        if let Some(us) = claimed.for_us {
            keys.push(format!("for = \"{}\"", duration_text(us)));
        }
        if let Some((word, _)) = Until::WORDS.iter().find(|(_, is)| *is == claimed.until) {
            keys.push(format!("until = \"{word}\""));
        }
        match &keys[..] {
            [_] => out.push_str(&format!("claims = {}\n", quoted(&claimed.what))),
            keys => out.push_str(&format!("claims = {{ {} }}\n", keys.join(", "))),
        }
    }
    for (key, what) in [
        ("releases", &claim.releases),
        ("as_holder_of", &claim.as_holder_of),
    ] {
        if let Some(what) = what {
            out.push_str(&format!("{key} = {}\n", quoted(what)));
        }
    }
}

/// The names that each client claims anywhere in the script.
fn claims_by_client(scenario: &Scenario) -> BTreeMap<u32, BTreeSet<String>> {
    let claims = scenario.op_claims.iter().filter_map(|(op, claim)| {
        Some((scenario.plan.ops[*op].client, &claim.claims.as_ref()?.what))
    });
    let holds = scenario
        .holds
        .iter()
        .filter(|hold| hold.recipe == Recipe::Claim);
    let mut claimed: BTreeMap<u32, BTreeSet<String>> = BTreeMap::new();
    for (client, what) in claims.chain(holds.map(|hold| (hold.client, &hold.path))) {
        claimed.entry(client).or_default().insert(what.clone());
    }
    claimed
}

/// Verifies that a client claims every resource that it releases or names in `as_holder_of`.
pub(super) fn validate(
    scenario: &Scenario,
    locations: &SourceLocations<'_>,
) -> Result<(), FormatError> {
    let mut claimed = claims_by_client(scenario);
    for (op, claim) in &scenario.op_claims {
        let client = scenario.plan.ops[*op].client;
        for (key, what) in [
            ("releases", &claim.releases),
            ("as_holder_of", &claim.as_holder_of),
        ] {
            let Some(what) = what else { continue };
            let known = claimed.entry(client).or_default();
            if !known.contains(what) {
                let resource = quoted(what);
                return Err(in_table(&locations.ops[*op], "[[op]]", key).error(
                    error!(
                        "`{key}` is {resource}, which client {client} never claims{}",
                        did_you_mean(what, known.iter().map(String::as_str))
                    )
                    .hint(format!(
                        "add \
                     `claims = {resource}` to the operation that acquires it"
                    )),
                ));
            }
        }
    }
    Ok(())
}

impl Scenario {
    /// Removes the `releases` and `as_holder_of` keys whose claims were removed from the scenario.
    pub(crate) fn remove_dangling_claim_keys(&mut self) {
        let mut claimed = claims_by_client(self);
        self.op_claims.retain(|op, claim| {
            let known = claimed.entry(self.plan.ops[*op].client).or_default();
            for what in [&mut claim.releases, &mut claim.as_holder_of] {
                what.take_if(|what| !known.contains(what));
            }
            *claim != ClaimKeys::default()
        });
    }
}
