//! The functions of JNI (`jni.h`) and JVMTI (`jvmti.h`) that the agent uses.
//!
//! Each interface is a pointer to a table of functions. A method that returns `None` has failed,
//! and has cleared any Java exception.

use super::super::op;
use crate::preload::sys::reentry::Reentry;
use std::ffi::CStr;

/// A reference to a Java object, or 0 for `null`.
pub type Object = usize;

/// `JVMTI_EVENT_VM_INIT`, the first event in the table of callbacks.
pub const VM_INIT: usize = 50;
/// `JVMTI_EVENT_VM_DEATH`.
pub const VM_DEATH: usize = 51;
/// `JVMTI_EVENT_CLASS_FILE_LOAD_HOOK`.
pub const CLASS_FILE_LOAD: usize = 54;
/// `JVMTI_EVENT_NATIVE_METHOD_BIND`.
pub const NATIVE_METHOD_BIND: usize = 67;
/// `JVMTI_VERSION_1_2`.
const JVMTI_VERSION: usize = 0x3001_0200;

/// Calls the function at position `$slot` in an interface's table. Arguments are integers or
/// pointers. The upper half of the result is undefined if the function returns 32 bits.
macro_rules! invoke {
    ($interface:expr, $slot:expr $(, $argument:expr)*) => {{
        type Function = extern "C" fn(usize, usize, usize, usize, usize) -> usize;
        let [a, b, c, d, ..] = [$($argument as usize,)* 0, 0, 0, 0];
        // SAFETY: the JVM supplied the interface, and a function ignores surplus arguments.
        let function = unsafe { *(*($interface.0 as *const *const Function)).add($slot) };
        function($interface.0, a, b, c, d)
    }};
}

/// `JavaVM *`.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub struct Vm(usize);

impl Vm {
    /// Creates a JVMTI environment.
    pub fn tools(self) -> Option<Tools> {
        let mut tools = 0;
        (invoke!(self, 6, &raw mut tools, JVMTI_VERSION) as i32 == 0).then_some(Tools(tools))
    }
}

/// `jvmtiEnv *`. The specification numbers its functions from 1, and the table from 0.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub struct Tools(usize);

impl Tools {
    /// Sets the environment's callbacks. Each comes as an event and the address of a function.
    pub fn listen(self, callbacks: &[(usize, usize)]) {
        let mut table = [0; NATIVE_METHOD_BIND - VM_INIT + 1];
        for (event, callback) in callbacks {
            table[event - VM_INIT] = *callback;
        }
        invoke!(self, 121, &raw const table, size_of_val(&table));
        for (event, _) in callbacks {
            invoke!(self, 1, true, *event);
        }
    }

    /// Requests the capability `can_generate_native_method_bind_events`.
    pub fn enable_native_binding(self) {
        let capabilities = 1u128 << 30;
        invoke!(self, 141, &raw const capabilities);
    }

    /// Whether the ID `method` is that of `name`, in the class with the signature `class`.
    pub fn is_method(self, method: usize, class: &CStr, name: &CStr) -> bool {
        let mut declaring: Object = 0;
        self.has_text(63, method, name)
            && invoke!(self, 64, method, &raw mut declaring) as i32 == 0
            && self.has_text(47, declaring, class)
    }

    /// Whether the function at `slot` returns the string `wanted` for `subject`.
    fn has_text(self, slot: usize, subject: usize, wanted: &CStr) -> bool {
        let mut text = 0usize;
        if invoke!(self, slot, subject, &raw mut text) as i32 != 0 {
            return false;
        }
        // SAFETY: the JVM has allocated and terminated the string.
        let is_equal = unsafe { CStr::from_ptr(text as *const _) } == wanted;
        self.deallocate(text);
        is_equal
    }

    pub fn allocate(self, length: usize) -> Option<usize> {
        let mut address = 0;
        (invoke!(self, 45, length, &raw mut address) as i32 == 0).then_some(address)
    }

    pub fn deallocate(self, address: usize) {
        invoke!(self, 46, address);
    }

    /// Passes the array that the function at `slot` returns to `read`.
    fn with_list<T>(self, slot: usize, read: impl FnOnce(&[Object]) -> Option<T>) -> Option<T> {
        let (mut count, mut list) = (0i32, 0);
        if invoke!(self, slot, &raw mut count, &raw mut list) as i32 != 0 || count == 0 {
            return None;
        }
        // SAFETY: the JVM has allocated and filled the array.
        let result = read(unsafe { std::slice::from_raw_parts(list as *const _, count as usize) });
        self.deallocate(list);
        result
    }

    pub fn with_threads<T>(self, read: impl FnOnce(&[Object]) -> Option<T>) -> Option<T> {
        self.with_list(3, read)
    }

    pub fn system_thread_group(self) -> Option<Object> {
        self.with_list(12, |groups| groups.first().copied())
    }

    /// Returns the `JVMTI_THREAD_STATE` bits of a thread.
    pub fn thread_state(self, thread: Object) -> i32 {
        let mut state = 0;
        invoke!(self, 16, thread, &raw mut state);
        state
    }

    /// Requests the capability `can_get_thread_cpu_time`, and returns a thread's CPU time in
    /// nanoseconds.
    pub fn thread_cpu_ns(self, thread: Object) -> usize {
        let (capabilities, mut cpu_ns) = (1u128 << 23, 0usize);
        invoke!(self, 141, &raw const capabilities);
        invoke!(self, 136, thread, &raw mut cpu_ns);
        cpu_ns
    }

    /// Starts `thread` as a daemon thread that runs `body`.
    pub fn run_thread(self, thread: Object, body: extern "C" fn(Tools, Env, usize)) -> Option<()> {
        const NORMAL_PRIORITY: usize = 5;
        (invoke!(self, 11, thread, body, 0, NORMAL_PRIORITY) as i32 == 0).then_some(())
    }
}

/// `JNIEnv *`.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub struct Env(usize);

/// The class, the name and the descriptor of a method or field.
pub type Member = (&'static CStr, &'static CStr, &'static CStr);

impl Env {
    /// Makes the pseudo system call `number`, a constant from [`op`].
    pub fn call_shim(self, number: usize, first: usize, second: usize) -> usize {
        // SAFETY: only the JVM's callbacks have an `Env`, and they have no handle.
        unsafe { Reentry::new() }.syscall(number, first, second, 0)
    }
    pub fn vm(self) -> Vm {
        let mut vm = 0;
        invoke!(self, 219, &raw mut vm);
        Vm(vm)
    }

    pub fn clear_exception(self) {
        invoke!(self, 17);
    }

    /// Returns `result` unless it is null.
    fn checked(self, result: usize) -> Option<usize> {
        self.clear_exception();
        (result != 0).then_some(result)
    }

    /// Frees the references that `work` creates.
    pub fn scoped<T>(self, work: impl FnOnce() -> T) -> T {
        invoke!(self, 19, 16);
        let result = work();
        invoke!(self, 20);
        result
    }

    /// Returns a reference to `object` that stays valid in all threads.
    pub fn global(self, object: Object) -> Object {
        invoke!(self, 21, object)
    }

    /// Defines a class of the boot loader.
    pub fn define_class(self, name: &CStr, bytes: usize, length: usize) -> Option<Object> {
        self.checked(invoke!(self, 5, name.as_ptr(), 0, bytes, length))
    }

    pub fn find_class(self, name: &CStr) -> Option<Object> {
        self.checked(invoke!(self, 6, name.as_ptr()))
    }

    /// Returns the class and the ID of a member, which the function at `slot` looks up.
    fn find(self, slot: usize, (class, name, descriptor): Member) -> Option<(Object, usize)> {
        let class = self.find_class(class)?;
        let id = self.checked(invoke!(
            self,
            slot,
            class,
            name.as_ptr(),
            descriptor.as_ptr()
        ))?;
        Some((class, id))
    }

    pub fn construct(self, constructor: Member, arguments: &[usize]) -> Option<Object> {
        let (class, id) = self.find(33, constructor)?;
        self.checked(invoke!(self, 30, class, id, arguments.as_ptr()))
    }

    /// Calls a method that returns an object.
    pub fn call(self, object: Object, method: Member, arguments: &[usize]) -> Option<Object> {
        let (_, id) = self.find(33, method)?;
        self.checked(invoke!(self, 36, object, id, arguments.as_ptr()))
    }

    /// Calls a method that returns a `boolean`, has no parameters and throws nothing.
    pub fn call_boolean(self, object: Object, method: Member) -> Option<bool> {
        let (_, id) = self.find(33, method)?;
        Some(invoke!(self, 39, object, id, 0) as u8 != 0)
    }

    /// Calls a static method that returns an object.
    pub fn call_static(self, method: Member, arguments: &[usize]) -> Option<Object> {
        let (class, id) = self.find(113, method)?;
        self.checked(invoke!(self, 116, class, id, arguments.as_ptr()))
    }

    pub fn is_same(self, first: Object, second: Object) -> bool {
        invoke!(self, 24, first, second) as u8 != 0
    }

    /// Returns the object in a field, or `None` if it is null or `object` has no such field.
    pub fn field(self, object: Object, field: Member) -> Option<Object> {
        let (class, id) = self.find(94, field)?;
        let has_field = invoke!(self, 32, object, class) as u8 != 0;
        self.checked(has_field.then(|| invoke!(self, 95, object, id))?)
    }

    pub fn string(self, text: &CStr) -> Option<Object> {
        self.checked(invoke!(self, 167, text.as_ptr()))
    }

    /// Iterates over the elements of an array that are not null.
    pub fn elements(self, array: Object) -> impl Iterator<Item = Object> {
        let indexes = 0..invoke!(self, 171, array) as i32;
        indexes.filter_map(move |index| self.checked(invoke!(self, 173, array, index)))
    }

    /// Appends the result of an object's `toString` to the agent's buffer.
    pub fn append(self, object: Object) -> Option<()> {
        let to_string = (c"java/lang/Object", c"toString", c"()Ljava/lang/String;");
        let string = self.call(object, to_string, &[])?;
        let text = self.checked(invoke!(self, 169, string))?;
        self.call_shim(op::APPEND, text, 0);
        invoke!(self, 170, string, text);
        Some(())
    }
}
