//! Finds the mutation sites in a source file. A mutation changes a comparison operator, swaps `&&`
//! and `||`, swaps `+ 1` and `- 1`, or deletes a statement.
//!
//! Tests, formatting code and injected bugs are skipped. Statements that emit a *note* or a
//! *coverage mark* are skipped too, with their conditions, because they only report an event to the
//! simulator.

use proc_macro2::Span;
use std::ops::Range;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, Stmt};

/// A possible mutation.
#[derive(Clone, Debug)]
pub struct Site {
    /// The 1-based line number.
    pub line: usize,
    /// The byte range of the mutated expression or statement.
    pub bytes: Range<usize>,
    /// The mutation to apply.
    pub change: Change,
}

/// The kind of a mutation.
#[derive(Clone, Debug)]
pub enum Change {
    /// Replaces an expression.
    Replace {
        /// The source of the new expression.
        by: String,
        /// A description of the replacement, such as "`<` to `<=`".
        description: String,
    },
    /// Skips a statement.
    Delete,
}

impl Change {
    /// Returns a short description.
    pub fn description(&self) -> &str {
        match self {
            Change::Replace { description, .. } => description,
            Change::Delete => "statement deleted",
        }
    }
}

/// Returns all mutation sites in the source `text`.
pub fn find(text: &str) -> Result<Vec<Site>, syn::Error> {
    let file = syn::parse_file(text)?;
    let mut finder = Finder {
        text,
        sites: Vec::new(),
    };
    finder.visit_file(&file);
    Ok(finder.sites)
}

/// Traits whose implementations only format text.
const FORMATTING_TRAITS: [&str; 3] = ["Debug", "Display", "Error"];

/// Prefixes of the statements that only emit a note or a coverage mark.
const NOTES: [&str; 3] = ["mark(", "out.note(", "out.push(Effect::Note("];

/// A syntax tree visitor that collects the mutation sites in `text`.
struct Finder<'a> {
    text: &'a str,
    sites: Vec<Site>,
}

impl Finder<'_> {
    fn source(&self, span: Span) -> &str {
        &self.text[span.byte_range()]
    }

    /// Whether the code refers to an injected bug's switch.
    fn mentions_injected_bug(&self, span: Span) -> bool {
        let source = self.source(span);
        source.contains("bugs.") || source.contains("Bugs::")
    }

    /// Whether the statement only reports to the simulator.
    fn is_note(&self, span: Span) -> bool {
        let source: String = self.source(span).split_whitespace().collect();
        NOTES.iter().any(|start| source.starts_with(start))
    }

    fn has_only_notes(&self, block: &syn::Block) -> bool {
        let mut statements = block.stmts.iter();
        !block.stmts.is_empty() && statements.all(|statement| self.is_note(statement.span()))
    }

    fn add(&mut self, span: Span, change: Change) {
        if !self.mentions_injected_bug(span) {
            self.sites.push(Site {
                line: span.start().line,
                bytes: span.byte_range(),
                change,
            });
        }
    }

    /// Adds a site that replaces `operator` with `by` in the expression `whole`.
    fn replace(&mut self, whole: Span, operator: Span, by: &str) {
        let (all, part) = (whole.byte_range(), operator.byte_range());
        let (before, after) = (
            &self.text[all.start..part.start],
            &self.text[part.end..all.end],
        );
        let description = format!("`{}` to `{by}`", self.source(operator));
        let by = format!("{before}{by}{after}");
        self.add(whole, Change::Replace { by, description });
    }
}

impl<'ast> Visit<'ast> for Finder<'_> {
    fn visit_item_mod(&mut self, item: &'ast syn::ItemMod) {
        if !item.attrs.iter().any(is_for_tests) {
            visit::visit_item_mod(self, item);
        }
    }

    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        if item.sig.constness.is_none() && !item.attrs.iter().any(is_for_tests) {
            visit::visit_item_fn(self, item);
        }
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        if item.sig.constness.is_none() && !item.attrs.iter().any(is_for_tests) {
            visit::visit_impl_item_fn(self, item);
        }
    }

    fn visit_item_impl(&mut self, item: &'ast syn::ItemImpl) {
        let trait_name = item
            .trait_
            .as_ref()
            .and_then(|(path, _)| path.segments.last());
        if !trait_name.is_some_and(|trait_name| {
            FORMATTING_TRAITS.contains(&trait_name.ident.to_string().as_str())
        }) {
            visit::visit_item_impl(self, item);
        }
    }

    // A mutant is selected at run time, so constants, statics and types cannot be mutated.
    fn visit_item_const(&mut self, _: &'ast syn::ItemConst) {}

    fn visit_item_static(&mut self, _: &'ast syn::ItemStatic) {}

    fn visit_type(&mut self, _: &'ast syn::Type) {}

    fn visit_expr_if(&mut self, expr: &'ast syn::ExprIf) {
        if expr.else_branch.is_none() && self.has_only_notes(&expr.then_branch) {
            return;
        }
        // Skip the branch of an injected bug, because mutation testing runs with no bugs injected.
        match self.mentions_injected_bug(expr.cond.span()) {
            true => {
                if let Some((_, otherwise)) = &expr.else_branch {
                    self.visit_expr(otherwise);
                }
            }
            false => visit::visit_expr_if(self, expr),
        }
    }

    fn visit_expr_match(&mut self, expr: &'ast syn::ExprMatch) {
        if !self.mentions_injected_bug(expr.expr.span()) {
            visit::visit_expr_match(self, expr);
        }
    }

    fn visit_expr_binary(&mut self, expr: &'ast syn::ExprBinary) {
        let replacement = match expr.op {
            BinOp::Lt(_) => Some("<="),
            BinOp::Le(_) => Some("<"),
            BinOp::Gt(_) => Some(">="),
            BinOp::Ge(_) => Some(">"),
            BinOp::Eq(_) => Some("!="),
            BinOp::Ne(_) => Some("=="),
            // A let chain does not compile with `||`.
            BinOp::And(_) if !has_let(&expr.left) && !has_let(&expr.right) => Some("||"),
            BinOp::Or(_) => Some("&&"),
            BinOp::Add(_) if is_literal_one(&expr.right) => Some("-"),
            BinOp::Sub(_) if is_literal_one(&expr.right) => Some("+"),
            _ => None,
        };
        if let Some(replacement) = replacement {
            self.replace(expr.span(), expr.op.span(), replacement);
        }
        visit::visit_expr_binary(self, expr);
    }

    fn visit_stmt(&mut self, statement: &'ast Stmt) {
        let is_deletable = matches!(
            statement,
            Stmt::Expr(
                Expr::MethodCall(_) | Expr::Call(_) | Expr::Assign(_),
                Some(_)
            )
        );
        if is_deletable && !self.is_note(statement.span()) {
            self.add(statement.span(), Change::Delete);
        }
        visit::visit_stmt(self, statement);
    }
}

fn is_for_tests(attribute: &syn::Attribute) -> bool {
    let path = attribute.path();
    let is_cfg_test = || {
        attribute
            .parse_args::<syn::Ident>()
            .is_ok_and(|condition| condition == "test")
    };
    path.is_ident("test") || path.is_ident("cfg") && is_cfg_test()
}

/// Whether `expr` is a `let` condition, or a chain of conditions that contains one.
fn has_let(expr: &Expr) -> bool {
    match expr {
        Expr::Let(_) => true,
        Expr::Binary(both) => has_let(&both.left) || has_let(&both.right),
        _ => false,
    }
}

fn is_literal_one(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::Lit(syn::ExprLit { lit: syn::Lit::Int(number), .. }) if number.base10_digits() == "1"
    )
}
