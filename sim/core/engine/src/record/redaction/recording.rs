//! Masks the secrets in the recording of a run.

use std::borrow::Cow;
use zabsim_types::ZPath;
use zabsim_types::recording::{Recording, StepInput};
use zabsim_types::redaction::Redactor;

fn edit_path(redactor: &Redactor, path: &mut ZPath) {
    if let Cow::Owned(masked) = redactor.text(path) {
        *path = masked.into();
    }
}

/// Masks the texts, paths and data of a recording.
pub(crate) fn edit_recording(redactor: &Redactor, recording: &mut Recording) {
    for step in &mut recording.steps {
        if let StepInput::Program(text) | StepInput::Process(text) = &mut step.input
            && let Cow::Owned(masked) = redactor.text(text)
        {
            *text = masked.into();
        }
    }
    for operation in &mut recording.operations {
        operation
            .path
            .iter_mut()
            .for_each(|path| edit_path(redactor, path));
        redactor.edit(&mut operation.text);
        redactor.edit(&mut operation.answer);
    }
    for znode in &mut recording.znodes {
        edit_path(redactor, &mut znode.path);
        for data in znode
            .values
            .iter_mut()
            .filter_map(|(_, data)| data.as_mut())
        {
            *data = redactor.data(data).into();
        }
    }
    (recording.holds.iter_mut()).for_each(|hold| edit_path(redactor, &mut hold.object));
    let texts = (recording
        .messages
        .iter_mut()
        .map(|message| &mut message.text))
    .chain(recording.faults.iter_mut().map(|fault| &mut fault.what))
    .chain(
        recording
            .evidence
            .iter_mut()
            .map(|evidence| &mut evidence.text),
    )
    .chain(
        recording
            .violation
            .iter_mut()
            .map(|violation| &mut violation.message),
    )
    .chain(&mut recording.contradiction);
    texts.for_each(|text| redactor.edit(text));
}
