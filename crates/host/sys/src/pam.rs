//! Checks passwords with PAM. The library is loaded on demand, since most commands do not need it.
#![allow(unsafe_code, reason = "a C library is called")]

use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::ptr;

use libloading::os::unix::Library;

const LIBRARY: &str = "libpam.so.0";

const SUCCESS: c_int = 0;
const BUFFER_ERROR: c_int = 5;
const CONVERSATION_ERROR: c_int = 19;
/// `PAM_PROMPT_ECHO_OFF`: a module prompts for hidden input.
const PROMPT_ECHO_OFF: c_int = 1;
const PROMPT_ECHO_ON: c_int = 2;
/// `PAM_RHOST`: the address that the user connects from.
const REMOTE_HOST: c_int = 4;
/// Return codes that mean a module could not work: it cannot be loaded, or its server does not respond.
const FAULTS: [c_int; 8] = [1, 2, 3, 4, BUFFER_ERROR, 9, 26, 28];
const SILENT: c_int = 0x8000;
const DISALLOW_NULL_PASSWORD: c_int = 1;
/// Linux-PAM's limit of messages in one call.
const MESSAGES_MAXIMUM: c_int = 32;

#[repr(C)]
struct Message {
    style: c_int,
    text: *const c_char,
}

#[repr(C)]
struct Response {
    text: *mut c_char,
    code: c_int,
}

type Converse = unsafe extern "C" fn(c_int, *const *const Message, *mut *mut Response, *mut c_void) -> c_int;

#[repr(C)]
struct Conversation {
    converse: Converse,
    data: *mut c_void,
}

unsafe extern "C" {
    fn calloc(count: usize, size: usize) -> *mut c_void;
    fn free(pointer: *mut c_void);
    fn strdup(text: *const c_char) -> *mut c_char;
}

/// Error of [`authenticate`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PamError {
    /// The user or the password is wrong, or the account is currently not allowed to log in.
    Refused,
    /// PAM or one of its modules does not work.
    Unusable(String),
}

/// The PAM conversation function. Answers the first hidden prompt with the password, and fails on any other prompt.
///
/// # Safety
/// It must be called as PAM's documentation specifies. `data` must point to the `Option<CString>` that was passed to `pam_start`.
unsafe extern "C" fn converse(
    count: c_int,
    messages: *const *const Message,
    responses: *mut *mut Response,
    data: *mut c_void,
) -> c_int {
    if !(1..=MESSAGES_MAXIMUM).contains(&count) || messages.is_null() || responses.is_null() || data.is_null()
    {
        return CONVERSATION_ERROR;
    }
    let count = usize::try_from(count).unwrap_or(0);
    // SAFETY: PAM frees the responses, so they must come from the C allocator. All zeros is a valid `Response`.
    let made = unsafe { calloc(count, size_of::<Response>()) }.cast::<Response>();
    if made.is_null() {
        return BUFFER_ERROR;
    }
    // SAFETY: by the contract of this function.
    let password = unsafe { &mut *data.cast::<Option<CString>>() };
    for at in 0..count {
        // SAFETY: there are `count` messages, as Linux-PAM lays them out: an array of pointers.
        let style = unsafe { (**messages.add(at)).style };
        let answer = match style {
            PROMPT_ECHO_OFF => password.take(),
            PROMPT_ECHO_ON => None,
            _ => continue,
        };
        let text = answer.map_or(ptr::null_mut(), |answer| {
            // SAFETY: the string is NUL-terminated. PAM owns the copy.
            unsafe { strdup(answer.as_ptr()) }
        });
        if text.is_null() {
            // SAFETY: the responses are not shared yet. A string copied earlier leaks, but it is small and the process ends soon.
            unsafe { free(made.cast()) };
            return CONVERSATION_ERROR;
        }
        // SAFETY: there is room for `count` responses.
        unsafe { (*made.add(at)).text = text };
    }
    // SAFETY: by the contract of this function.
    unsafe { *responses = made };
    SUCCESS
}

/// Asks a PAM service (`/etc/pam.d`) whether the user may log in with this password from this address. Without a password, only
/// the account is checked, which may have expired since the login.
///
/// # Errors
/// If the login is refused, or PAM does not work.
pub fn authenticate(
    service: &str,
    user: &str,
    password: Option<&str>,
    address: &str,
) -> Result<(), PamError> {
    let text = |text: &str| CString::new(text).map_err(|_| PamError::Refused);
    let (service, user, address) = (text(service)?, text(user)?, text(address)?);
    let mut password = password.map(text).transpose()?;
    let unusable = |error: libloading::Error| {
        let source = std::error::Error::source(&error).map(ToString::to_string);
        PamError::Unusable(source.unwrap_or_else(|| error.to_string()))
    };
    // SAFETY: loading the library only initialises its own state.
    let library = unsafe { Library::new(LIBRARY) }.map_err(unusable)?;
    type Start =
        unsafe extern "C" fn(*const c_char, *const c_char, *const Conversation, *mut *mut c_void) -> c_int;
    type Step = unsafe extern "C" fn(*mut c_void, c_int) -> c_int;
    type SetItem = unsafe extern "C" fn(*mut c_void, c_int, *const c_void) -> c_int;
    fn find<T: Copy>(library: &Library, name: &CStr) -> Result<T, libloading::Error> {
        // SAFETY: the caller gives the type that the library's header declares.
        unsafe { library.get::<T>(name.to_bytes_with_nul()) }.map(|found| *found)
    }
    let start: Start = find(&library, c"pam_start").map_err(unusable)?;
    let set_item: SetItem = find(&library, c"pam_set_item").map_err(unusable)?;
    let prove: Step = find(&library, c"pam_authenticate").map_err(unusable)?;
    let check_account: Step = find(&library, c"pam_acct_mgmt").map_err(unusable)?;
    let end: Step = find(&library, c"pam_end").map_err(unusable)?;

    let steps = [password.is_some().then_some(prove), Some(check_account)];
    let conversation = Conversation { converse, data: ptr::from_mut(&mut password).cast() };
    let mut handle: *mut c_void = ptr::null_mut();
    // SAFETY: all pointers live until `pam_end`.
    let began = unsafe { start(service.as_ptr(), user.as_ptr(), &raw const conversation, &raw mut handle) };
    if began != SUCCESS || handle.is_null() {
        return Err(PamError::Unusable(format!("pam_start answers {began}")));
    }
    // SAFETY: the handle comes from `pam_start`, and is not used after `pam_end`.
    let answer = unsafe {
        set_item(handle, REMOTE_HOST, address.as_ptr().cast());
        let flags = SILENT | DISALLOW_NULL_PASSWORD;
        let answers = steps.into_iter().flatten().map(|step| step(handle, flags));
        let answer = answers.into_iter().find(|answer| *answer != SUCCESS).unwrap_or(SUCCESS);
        end(handle, answer);
        answer
    };
    match answer {
        SUCCESS => Ok(()),
        fault if FAULTS.contains(&fault) => Err(PamError::Unusable(format!("PAM answers {fault}"))),
        _ => Err(PamError::Refused),
    }
}
