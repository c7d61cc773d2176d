//! Sequential specifications of the supported objects.

mod bag;
mod bank;
mod counter;
mod drain;
pub mod etcd;
mod mutex;
mod queue;
mod reentrant;
mod register;
pub mod registers;
mod semaphore;
mod set;
mod text;

pub use bag::{Bag, BagAction};
pub use bank::{Bank, BankAction};
pub use counter::{Counter, CounterAction};
pub use drain::{DrainAction, Drained};
pub use etcd::Etcd;
pub use mutex::{Fenced, FencedAction, Mutex, MutexAction};
pub use queue::{ANY, Queue, QueueAction};
pub use reentrant::{ReentrantAction, ReentrantMutex, ReentrantState};
pub use register::{Register, RegisterAction};
pub use registers::Registers;
pub use semaphore::{Semaphore, SemaphoreAction};
pub use set::{Set, SetAction};
pub use text::{Text, TextAction};
