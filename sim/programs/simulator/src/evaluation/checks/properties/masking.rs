//! Removes secrets from the results of properties, without changing which of them failed.
//!
//! A diagnosis shortens and normalizes the lines that it quotes, so a secret in it is hard to find.
//! The diagnosis of the masked output is therefore used wherever that output has the same failure.

use crate::spec::secrets::Mask;
use zabsim_properties::Evaluation;
use zabsim_types::cause::Diagnosis;
use zabsim_types::redaction::edit_texts;
use zabsim_types::run::CheckId;

/// Edits the `results` of the programs' real output. `masked` has the results of the masked output,
/// or is `None` if they are the same.
pub(super) fn remove_secrets(
    results: &mut [(CheckId, Evaluation)],
    masked: Option<&[(CheckId, Evaluation)]>,
    mask: &Mask,
) {
    for (name, result) in results {
        result.detail = mask.apply(&result.detail).into_owned();
        let same_check = masked.and_then(|all| all.iter().find(|(other, _)| other == name));
        let mut twins = same_check
            .into_iter()
            .flat_map(|(_, it)| it.failures.iter().chain(&it.repeats));
        for failure in result.failures.iter_mut().chain(&mut result.repeats) {
            let twin = twins.next().filter(|it| {
                it.at == failure.at && it.diagnosis.cause.code == failure.diagnosis.cause.code
            });
            // The property's own pattern can contain a secret too.
            failure.diagnosis = match twin.or(masked.is_none().then_some(failure)) {
                Some(twin) => edit(&twin.diagnosis, &|it| mask.apply(it).into_owned()),
                None => edit(&failure.diagnosis, &|it| mask.apply_to_excerpt(it)),
            };
        }
    }
}

/// Applies `change` to every text of a diagnosis, except for its code.
fn edit(diagnosis: &Diagnosis, change: &dyn Fn(&str) -> String) -> Diagnosis {
    let mut edited = Diagnosis::new(diagnosis.cause.code.clone(), change(&diagnosis.message));
    edited.cause.clone_from(&diagnosis.cause);
    edit_texts(&mut edited.cause, &|text| *text = change(text));
    edited
}
