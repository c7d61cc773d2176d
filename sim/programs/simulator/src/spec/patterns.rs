//! Compiles a scenario's regular expressions within a budget for memory and time. Most are *claim
//! patterns*, which match the lines in which a program reports that it holds a resource.
//!
//! The `regex` crate limits the size of one compiled pattern, but not the time to compile it or the
//! total for many patterns. In particular, it case-folds a class one code point at a time, so
//! `(?i)\p{Any}` takes a million steps. The budget estimates both costs from the syntax tree,
//! before any of that work starts.

use regex::{Regex, RegexBuilder};
use regex_syntax::ast::{
    self, Ast, ClassPerl, ClassPerlKind, ClassSet, ClassSetItem, ClassUnicode, Flag, Flags,
    RepetitionKind, RepetitionRange,
};
use regex_syntax::hir::{Class, HirKind};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Maximum length of one claim pattern.
pub const PATTERN_BYTES_MAX: usize = 100_000;

/// Maximum total size of a run's patterns. A literal character has size 1.
const SIZE_MAX: u64 = 2_000_000;

/// Maximum total number of code points that a run's patterns may case-fold.
const FOLDED_MAX: u64 = 20_000_000;

/// The size of a large Unicode class such as `\w`, which has about this many ranges.
const LARGE_CLASS: u64 = 700;

/// The size of a small class such as `\d` or `.`.
const SMALL_CLASS: u64 = 20;

/// A fixed size that is added for each pattern, to limit the number of patterns.
const PER_PATTERN: u64 = 400;

/// Maximum size of one compiled pattern. The `regex` crate applies it to the reversed automaton
/// too, which is several times larger for Unicode classes, so its default of 10 MiB is too low.
const COMPILED_BYTES_MAX: usize = 40 << 20;

const ALL_CODE_POINTS: u64 = 0x11_0000;

/// Why a claim pattern was refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PatternError {
    /// The pattern is invalid. The text is the `regex` crate's reason.
    #[error("invalid regular expression: {0}")]
    Syntax(String),
    /// The pattern is longer than [`PATTERN_BYTES_MAX`].
    #[error(
        "the pattern has {0} bytes, and the limit is {PATTERN_BYTES_MAX}\n\
         hint: match a shorter part of the line"
    )]
    TooLong(usize),
    /// The patterns together would compile to too much memory.
    #[error(
        "the claim patterns exceed the total size limit of {SIZE_MAX} (a character counts 1, a \
         class such as \\w {LARGE_CLASS}, each pattern {PER_PATTERN})\n\
         hint: use fewer or simpler patterns"
    )]
    TooLarge,
    /// The patterns together would take too long to case-fold.
    #[error(
        "case-insensitive classes in the claim patterns exceed the limit of {FOLDED_MAX} code \
         points in total\n\
         hint: remove (?i) or use narrower classes"
    )]
    TooMuchCaseFolding,
}

/// The cost of the claim patterns that one scenario or test has used so far.
#[derive(Clone, Debug, Default)]
pub struct PatternBudget {
    /// The estimated compiled size, in the units of `SIZE_MAX`.
    size: u64,
    /// The number of case-folded code points.
    folded: u64,
}

impl PatternBudget {
    /// Charges `pattern` to the budget, compiles it, and returns the names of its capture groups.
    ///
    /// # Errors
    /// If the pattern is invalid or exceeds a limit.
    pub fn admit(&mut self, pattern: &str) -> Result<Vec<String>, PatternError> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong(pattern.len()));
        }
        let parsed = ast::parse::Parser::new().parse(pattern);
        let tree = parsed.map_err(|error| PatternError::Syntax(error.kind().to_string()))?;
        self.size = self
            .size
            .saturating_add(estimate_size(&tree))
            .saturating_add(PER_PATTERN);
        if self.size > SIZE_MAX {
            return Err(PatternError::TooLarge);
        }
        let mut folding = Folding { pattern, total: 0 };
        folding.visit(&tree, &mut false);
        self.folded += folding.total;
        if self.folded > FOLDED_MAX {
            return Err(PatternError::TooMuchCaseFolding);
        }
        let regex = compiled(pattern).map_err(|error| {
            // Keep only the last line of the error. The earlier lines repeat the pattern and mark a
            // position in it.
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default();
            PatternError::Syntax(reason.trim_start_matches("error: ").to_string())
        })?;
        Ok(regex.capture_names().flatten().map(String::from).collect())
    }
}

/// Compiles a pattern, or returns it from a process-wide cache. The cache matters because every
/// copy of a program needs its patterns in every run.
pub(crate) fn compiled(pattern: &str) -> Result<Regex, regex::Error> {
    /// The largest number of patterns that one budget can admit.
    const CACHED_MAX: usize = (SIZE_MAX / PER_PATTERN) as usize;
    static CACHE: Mutex<BTreeMap<String, Regex>> = Mutex::new(BTreeMap::new());
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(regex) = cache.get(pattern) {
        return Ok(regex.clone());
    }
    let regex = RegexBuilder::new(pattern)
        .size_limit(COMPILED_BYTES_MAX)
        .build()?;
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(pattern.to_string(), regex.clone());
    Ok(regex)
}

/// Estimates the compiled size. The parser limits nesting, so the recursion is bounded.
fn estimate_size(tree: &Ast) -> u64 {
    let sum = |trees: &[Ast]| trees.iter().map(estimate_size).fold(0, u64::saturating_add);
    match tree {
        Ast::Empty(_) | Ast::Flags(_) | Ast::Literal(_) | Ast::Assertion(_) => 1,
        Ast::Dot(_) => SMALL_CLASS,
        Ast::ClassUnicode(_) => LARGE_CLASS,
        Ast::ClassPerl(class) => perl_size(class),
        Ast::ClassBracketed(class) => set_size(&class.kind),
        Ast::Group(group) => estimate_size(&group.ast),
        Ast::Alternation(branches) => sum(&branches.asts),
        Ast::Concat(parts) => sum(&parts.asts),
        Ast::Repetition(repetition) => {
            let copies = match repetition.op.kind {
                RepetitionKind::Range(
                    RepetitionRange::Exactly(copies)
                    | RepetitionRange::AtLeast(copies)
                    | RepetitionRange::Bounded(_, copies),
                ) => copies.max(1),
                _ => 1,
            };
            estimate_size(&repetition.ast).saturating_mul(copies.into())
        }
    }
}

/// Estimates the compiled size of `\w`, `\d` or `\s`.
fn perl_size(class: &ClassPerl) -> u64 {
    match class.kind {
        ClassPerlKind::Word => LARGE_CLASS,
        ClassPerlKind::Digit | ClassPerlKind::Space => SMALL_CLASS,
    }
}

/// Estimates the compiled size of the contents of a bracketed class.
fn set_size(set: &ClassSet) -> u64 {
    match set {
        ClassSet::Item(item) => item_size(item),
        ClassSet::BinaryOp(op) => set_size(&op.lhs) + set_size(&op.rhs),
    }
}

/// Estimates the compiled size of one item in a bracketed class.
fn item_size(item: &ClassSetItem) -> u64 {
    match item {
        ClassSetItem::Unicode(_) => LARGE_CLASS,
        ClassSetItem::Perl(class) => perl_size(class),
        ClassSetItem::Bracketed(class) => set_size(&class.kind),
        ClassSetItem::Union(union) => union.items.iter().map(item_size).sum(),
        _ => 2,
    }
}

/// Counts the code points that are case-folded when a pattern is compiled. The *width* of a class
/// is the number of code points that it matches.
struct Folding<'a> {
    pattern: &'a str,
    /// The number of case-folded code points so far.
    total: u64,
}

impl Folding<'_> {
    /// Adds the cost of `tree` to the total. `ignores_case` is the state of the `i` flag, which
    /// applies until its group ends.
    fn visit(&mut self, tree: &Ast, ignores_case: &mut bool) {
        let state = |flags: &Flags| flags.flag_state(Flag::CaseInsensitive);
        match tree {
            Ast::Flags(set) => *ignores_case = state(&set.flags).unwrap_or(*ignores_case),
            Ast::Group(group) => {
                let mut inner = group.flags().and_then(state).unwrap_or(*ignores_case);
                self.visit(&group.ast, &mut inner);
            }
            Ast::Repetition(repetition) => self.visit(&repetition.ast, ignores_case),
            Ast::Alternation(branches) => self.visit_all(&branches.asts, ignores_case),
            Ast::Concat(parts) => self.visit_all(&parts.asts, ignores_case),
            Ast::ClassUnicode(class) if *ignores_case => _ = self.charge_unicode_class(class),
            Ast::ClassBracketed(class) if *ignores_case => _ = self.charge_set(&class.kind),
            _ => {}
        }
    }

    fn visit_all(&mut self, trees: &[Ast], ignores_case: &mut bool) {
        for tree in trees {
            self.visit(tree, ignores_case);
        }
    }

    /// Charges for a `\p` class, which is folded before it is negated, and returns its width.
    fn charge_unicode_class(&mut self, class: &ClassUnicode) -> u64 {
        let text = &self.pattern[class.span.start.offset..class.span.end.offset];
        let width = match regex_syntax::parse(text).map(|hir| hir.into_kind()) {
            Ok(HirKind::Class(Class::Unicode(set))) => {
                set.ranges().iter().map(|range| range.len() as u64).sum()
            }
            // The parser represents an empty class, such as `\P{Any}`, as a class of bytes.
            Ok(HirKind::Class(Class::Bytes(_))) => 0,
            _ => ALL_CODE_POINTS,
        };
        self.total += match class.is_negated() {
            true => ALL_CODE_POINTS - width,
            false => width,
        };
        width
    }

    /// Charges for a bracketed set and returns an upper bound on its width.
    fn charge_set(&mut self, set: &ClassSet) -> u64 {
        let width = match set {
            ClassSet::Item(item) => self.charge_item(item),
            ClassSet::BinaryOp(op) => self.charge_set(&op.lhs) + self.charge_set(&op.rhs),
        };
        let width = width.min(ALL_CODE_POINTS);
        self.total += width;
        width
    }

    /// Charges for the classes nested in an item, and returns an estimate of the item's width.
    fn charge_item(&mut self, item: &ClassSetItem) -> u64 {
        /// An upper bound on the number of code points that `\w` matches.
        const WORD_CODE_POINTS: u64 = 150_000;
        let unless_negated = |negated, width| if negated { ALL_CODE_POINTS } else { width };
        match item {
            ClassSetItem::Empty(_) | ClassSetItem::Literal(_) => 1,
            ClassSetItem::Range(range) => u64::from(range.end.c).abs_diff(range.start.c.into()),
            ClassSetItem::Ascii(class) => unless_negated(class.negated, 128),
            // 1,000 is a round upper bound on the number of code points in `\d` or `\s`.
            ClassSetItem::Perl(class) => match class.kind {
                ClassPerlKind::Word => unless_negated(class.negated, WORD_CODE_POINTS),
                _ => unless_negated(class.negated, 1_000),
            },
            ClassSetItem::Unicode(class) => self.charge_unicode_class(class),
            ClassSetItem::Bracketed(class) => {
                unless_negated(class.negated, self.charge_set(&class.kind))
            }
            ClassSetItem::Union(union) => {
                union.items.iter().map(|item| self.charge_item(item)).sum()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admit(pattern: &str) -> Result<Vec<String>, PatternError> {
        PatternBudget::default().admit(pattern)
    }

    #[test]
    fn ordinary_patterns_fit_the_budget() {
        let names: Vec<String> = (0..1_000).map(|n| format!("host-{n}")).collect();
        assert_eq!(admit(&names.join("|")), Ok(vec![]));
        let groups = admit(r"(?i)^\pL+ [^:]+ leads (?<what>[\w.-]+) [\s\S]*$");
        assert_eq!(groups, Ok(vec!["what".to_string()]));
        // The flag ends with its group, so these classes are not folded.
        assert!(admit(&format!("((?i)a){}", r"\p{Any}".repeat(100))).is_ok());
    }

    #[test]
    fn every_way_to_write_a_wide_class_counts_as_case_folding() {
        for class in [
            r"\p{Any}",
            r"\P{Any}",
            r"[\x00-\x{10FFFF}]",
            r"[\S]",
            r"[a[^b]]",
            r"[a\PL]",
            r"[[:^alpha:]a]",
            r"[\W--a]",
        ] {
            for pattern in ["(?i)X", "(?i:X)", "a(?i)b|(X)+"] {
                let pattern = pattern.replace('X', &class.repeat(30));
                assert_eq!(admit(&pattern), Err(PatternError::TooMuchCaseFolding));
            }
        }
    }

    #[test]
    fn the_budget_covers_all_patterns_together() {
        let mut budget = PatternBudget::default();
        let refusal = (0..10_000).find_map(|_| budget.admit("a").err());
        assert_eq!(refusal, Some(PatternError::TooLarge));
        assert_eq!(admit(r"((\w{99}){99}){99}"), Err(PatternError::TooLarge));
    }
}
