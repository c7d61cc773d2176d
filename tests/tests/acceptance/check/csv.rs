//! CSV histories: null markers, leading zeros, quoting and cells that span lines.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one and 2 for invalid input.

use super::{assert_output, assert_rejected, check};

/// Checks a CSV history in which a write of the cell `written` (if any) precedes a read that
/// returns the cell `read`. Returns the exit code, which must be the same for three CSV layouts.
fn write_then_read(written: Option<&str>, read: &str) -> u8 {
    let write = written.map(|cell| format!("0,invoke,write,{cell}\n0,ok,write,{cell}\n"));
    let rows = format!(
        "{}1,invoke,read,\n1,ok,read,{read}\n",
        write.unwrap_or_default()
    );
    let keywords = rows
        .replace(",invoke,", ",:invoke,:")
        .replace(",ok,", ",:ok,:");
    let header = "process,type,f,value\n";
    let files = [
        format!("{header}{rows}"),
        format!("{header}{keywords}"),
        keywords,
    ];
    let codes = files.map(|file| check(file, &[]).code);
    assert_eq!(codes, [codes[0]; 3], "{written:?}, {read}");
    codes[0]
}

#[test]
fn unquoted_null_markers_are_nil_and_quoted_ones_are_strings() {
    for marker in [
        "NULL", "null", "Null", "NA", "na", "N/A", "None", "NONE", "nil", "NIL", "NaN", "\\N",
        "<NA>",
    ] {
        let quoted = format!("\"{marker}\"");
        assert_eq!(write_then_read(None, marker), 0, "{marker}");
        assert_eq!(write_then_read(Some(marker), ""), 0, "{marker}");
        assert_eq!(write_then_read(Some("1"), marker), 1, "{marker}");
        assert_eq!(write_then_read(None, &quoted), 1, "{marker}");
        assert_eq!(write_then_read(Some(&quoted), marker), 1, "{marker}");
        assert_eq!(write_then_read(Some(&quoted), &quoted), 0, "{marker}");
    }
}

#[test]
fn null_markers_apply_to_every_column_and_inside_lists() {
    let table = |read: u8| {
        format!(
            "process,f,arg,result,start,end,error\n0,cas,\"[None, 1]\",True,1,2,NULL\n\
             1,write,5,NA,3,NA,NA\n2,read,NULL,{read},4,5,None\n"
        )
    };
    assert_output(
        &check(table(1), &[]),
        0,
        &["2 ok", "1 with unknown outcome"],
    );
    assert_output(&check(table(5), &[]), 0, &[]);
    assert_output(&check(table(2), &[]), 1, &[]);
}

#[test]
fn different_cells_stay_different() {
    for (written, read) in [
        ("007", "7"),
        ("007", "07"),
        ("-07", "-7"),
        ("01.5", "1.5"),
        ("[007 1]", "[7 1]"),
        ("\"7\"", "7"),
        ("\"true\"", "true"),
        ("\"a \"", "\"a\""),
        ("\"\"", ""),
        ("5M", "5"),
        ("a;b", "a;c"),
        ("a /b", "a /c"),
        ("12345678901234567890123", "12345678901234567890124"),
    ] {
        assert_eq!(write_then_read(Some(written), read), 1, "{written} {read}");
        assert_eq!(write_then_read(Some(written), written), 0, "{written}");
    }
}

#[test]
fn equal_values_may_be_spelled_differently() {
    for (written, read) in [
        ("7", "7.0"),
        ("a", "\"a\""),
        ("007", "\"007\""),
        ("TRUE", "true"),
        ("\"[1, 2]\"", "[1 2]"),
        ("[1, 2]", "[1 2]"),
        (" \"a\" ", "a"),
    ] {
        assert_eq!(write_then_read(Some(written), read), 0, "{written} {read}");
    }
}

/// If every cell is quoted, quotes cannot distinguish nil from a string. A read has no argument, so
/// the text in its invocation's `value` cell shows how the file spells nil.
#[test]
fn read_arguments_reveal_the_null_marker_of_a_fully_quoted_file() {
    let table = |argument: &str| {
        let rows = format!("process,type,f,value\n1,invoke,read,{argument}\n1,ok,read,NULL");
        format!("\"{}\"", rows.replace(',', "\",\"").replace('\n', "\"\n\""))
    };
    assert_output(&check(table("NULL"), &[]), 0, &[]);
    assert_output(&check(table(""), &[]), 1, &["\"NULL\""]);
}

#[test]
fn a_cell_may_span_lines_with_any_line_ending_and_separator() {
    let endings = ["\n", "\r\n", "\r"];
    for separator in [",", ";", "\t", "|"] {
        for (row_end, cell_end) in endings[..2]
            .iter()
            .flat_map(|row| endings.map(|cell| (row, cell)))
        {
            for (header, colon) in [("process,type,f,value$", ""), ("", ":")] {
                for (last, code) in [("y", 0), ("z", 1)] {
                    // In this template, `$` ends a row and `~` is a line break inside a cell.
                    let text = format!(
                        "{header}0,{colon}invoke,write,\"x~~1,:ok,\"\"y\"$0,{colon}ok,write,\"x~~1,:ok,\"\"y\"$\
                         1,{colon}invoke,read,$1,{colon}ok,read,\"x~~1,:ok,\"\"{last}\""
                    );
                    let text = text
                        .replace(',', separator)
                        .replace('$', row_end)
                        .replace('~', cell_end);
                    let ran = check(&text, &[]);
                    assert_eq!(ran.code, code, "{text:?}: {ran:?}");
                    let line = format!("(line {})", 7 + usize::from(!header.is_empty()));
                    assert!(code == 0 || ran.out.contains(&line), "{text:?}: {ran:?}");
                }
            }
        }
    }
}

#[test]
fn malformed_rows_are_errors() {
    let table =
        |cell: &str| format!("process,type,f,value\n0,invoke,write,{cell}\n0,ok,write,{cell}\n");
    assert_rejected(table("\"a"), &["history:2: ", "closing quote"]);
    assert_rejected(table("\"a\"b"), &["history:2: ", "closing quote"]);
    assert_rejected(table("1,500"), &["history:2: ", "5 cells"]);
    assert_rejected(
        table("a") + "1,invoke,write,\"b\n1,ok,write,b\n",
        &["history:4: ", "never closed"],
    );
}
