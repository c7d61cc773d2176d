//! The order in which transactions must take effect: real-time order plus explicit edges.
//!
//! Real-time order has a quadratic number of pairs, so the graph encodes it with one *moment* node
//! per transaction. The moment of a transaction precedes that transaction and the next moment, and
//! each transaction precedes the first moment after its completion.
//!
//! The transitive closure is stored in the same spirit. A transaction precedes all transactions
//! that are invoked after some moment, and a few that are concurrent with it. The size of the
//! closure is therefore the number of transactions times their concurrency.

use crate::Position;

/// The positions between which a transaction takes effect, if it does.
#[derive(Clone, Copy)]
pub(super) struct Interval {
    pub call: Position,
    pub ret: Position,
}

/// Transactions, identified by their index in invocation order, and the order between them.
pub(super) struct Precedence {
    /// The direct successors of each transaction, followed by those of each moment.
    successors: Vec<Vec<u32>>,
    /// The transitive successors of each node, as of the last call of `close`.
    closure: Vec<Following>,
    /// The number of steps that the graph may still spend on growing.
    steps_left: usize,
}

/// A set of transactions.
#[derive(Clone, Default)]
struct Following {
    /// The set contains this index and all higher ones.
    from: u32,
    /// The lower indexes that the set contains, in ascending order.
    earlier: Vec<u32>,
}

impl Precedence {
    /// Creates the real-time order of `intervals`. Once `steps` are spent, the closure is
    /// incomplete, so [`precedes`](Self::precedes) proves fewer pairs.
    pub fn new(intervals: &[Interval], steps: usize) -> Precedence {
        let count = intervals.len();
        let moment = |at: usize| (at < count).then_some((count + at) as u32);
        let transactions = intervals.iter().map(|interval| {
            let next = intervals.partition_point(|other| other.call <= interval.ret);
            Vec::from_iter(moment(next))
        });
        let moments = (0..count).map(|at| moment(at + 1).into_iter().chain([at as u32]).collect());
        Precedence {
            successors: transactions.chain(moments).collect(),
            closure: Vec::new(),
            steps_left: steps,
        }
    }

    /// Records that transaction `first` takes effect before transaction `then`.
    pub fn add(&mut self, first: u32, then: u32) {
        self.successors[first as usize].push(then);
    }

    /// Deducts `steps`, and returns whether any are left.
    pub fn spend(&mut self, steps: usize) -> bool {
        self.steps_left = self.steps_left.saturating_sub(steps);
        self.steps_left > 0
    }

    /// Whether the last call of [`close`](Self::close) proved that `first` precedes `then`.
    pub fn precedes(&self, first: u32, then: u32) -> bool {
        let following = &self.closure[first as usize];
        then >= following.from || following.earlier.binary_search(&then).is_ok()
    }

    /// Computes the transitive closure.
    ///
    /// # Errors
    /// The graph has a cycle. The error is a transaction on or after that cycle.
    pub fn close(&mut self) -> Result<(), u32> {
        let order = self.topological_order()?;
        let count = (order.len() / 2) as u32;
        self.spend(order.len());
        self.closure = vec![Following::default(); order.len()];
        for node in order.into_iter().rev() {
            let successors = &self.successors[node as usize];
            let starts = successors.iter().map(|it| self.closure[*it as usize].from);
            let from = starts.fold(node.checked_sub(count).unwrap_or(count), u32::min);
            let mut earlier = Vec::new();
            for next in successors.iter().filter(|_| self.steps_left > 0) {
                let inherited = self.closure[*next as usize].earlier.iter();
                earlier.extend(inherited.take_while(|at| **at < from));
                earlier.extend(Some(*next).filter(|at| *at < from));
            }
            self.spend(earlier.len());
            earlier.sort_unstable();
            earlier.dedup();
            earlier.shrink_to_fit();
            self.closure[node as usize] = Following { from, earlier };
        }
        Ok(())
    }

    /// Sorts the nodes with Kahn's algorithm. Fails like [`close`](Self::close).
    fn topological_order(&self) -> Result<Vec<u32>, u32> {
        let mut predecessors = vec![0_u32; self.successors.len()];
        for next in self.successors.iter().flatten() {
            predecessors[*next as usize] += 1;
        }
        let nodes = 0..self.successors.len() as u32;
        let mut order = Vec::from_iter(nodes.filter(|at| predecessors[*at as usize] == 0));
        let mut done = 0;
        while let Some(&node) = order.get(done) {
            done += 1;
            for next in &self.successors[node as usize] {
                predecessors[*next as usize] -= 1;
                if predecessors[*next as usize] == 0 {
                    order.push(*next);
                }
            }
        }
        // Every cycle contains a transaction, and transactions have lower indexes than moments.
        match predecessors.iter().position(|count| *count > 0) {
            Some(at) => Err(at as u32),
            None => Ok(order),
        }
    }
}
