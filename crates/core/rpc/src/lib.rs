//! Pure: the RPC between hosts. It has typed calls, their frames, the handshake, typed errors, and the table that serves methods.
//!
//! A connection carries [frames](frame) of JSON:
//!
//! 1. The client sends [`Open`], and the server answers with [`Welcome`], which lists the methods that this client may call.
//! 2. The client sends a [`Request`], and the server answers with a [`Response`]. One call runs at a time.
//! 3. After a successful call of a method that opens a stream, the connection carries that stream's raw bytes.
//!
//! A host's methods are its capabilities. A method keeps its name and meaning in all releases, and new fields have defaults.
//! A change that an older host must not ignore needs a new method.

mod error;
pub mod frame;
mod methods;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use error::{Code, FailureClass, RpcError};
pub use methods::Methods;

/// The parameters of a method, with its name and the type of its reply.
pub trait Call: Serialize + DeserializeOwned {
    /// The method's name, such as `vm.power`.
    const METHOD: &'static str;
    /// How long a caller without its own deadline waits for the reply.
    const TIMEOUT: Duration = Duration::from_secs(120);
    type Reply: Serialize + DeserializeOwned;
}

/// Declares calls, each as `"method" => Name { parameters } -> Reply;`. `, timeout = DURATION` may follow the reply's type.
#[macro_export]
macro_rules! calls {
    ($(
        $(#[$meta:meta])*
        $method:literal => $name:ident { $($(#[$field_meta:meta])* $field:ident: $type:ty),* $(,)? } -> $reply:ty
        $(, timeout = $timeout:expr)?;
    )*) => {$(
        $(#[$meta])*
        #[derive(Debug, Clone, ::serde::Serialize, ::serde::Deserialize)]
        pub struct $name { $($(#[$field_meta])* pub $field: $type),* }

        impl $crate::Call for $name {
            const METHOD: &'static str = $method;
            $(const TIMEOUT: ::std::time::Duration = $timeout;)?
            type Reply = $reply;
        }
    )*};
}

/// On whose behalf a connection is opened. It decides which methods the server offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Caller {
    /// The host itself, which holds its key. It may call the peer service.
    Host,
    /// A client whose rights the calling daemon has checked. It may call the host service, and open consoles.
    Client,
    /// A client that may only read the cluster. It may make one call, of a method that changes nothing and shows no secret.
    Reader,
}

/// The first frame of the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Open {
    pub caller: Caller,
}

/// The first frame of the server, unless that is an [`RpcError`]. Both are sent as a [`Response`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    pub methods: BTreeSet<String>,
}

impl Welcome {
    /// Whether the server offers this call's method.
    pub fn offers<C: Call>(&self) -> bool {
        self.methods.contains(C::METHOD)
    }
}

/// A call whose parameters are not typed yet. It has no `Debug`, because parameters can hold keys.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Request {
    pub method: String,
    pub parameters: Value,
}

/// The answer to a [`Request`] or to [`Open`].
pub type Response<T = Value> = Result<T, RpcError>;

impl Request {
    /// Converts a typed call.
    pub fn of<C: Call>(call: &C) -> Result<Self, RpcError> {
        Ok(Self { method: C::METHOD.to_owned(), parameters: to_value(call)? })
    }

    /// Parses the body of a frame.
    pub fn parse(body: &[u8]) -> Result<Self, RpcError> {
        serde_json::from_slice(body).map_err(RpcError::not_understood)
    }

    /// Whether the request is for this call's method.
    pub fn is<C: Call>(&self) -> bool {
        self.method == C::METHOD
    }

    /// Converts the parameters to those of a call.
    pub fn into_call<C: Call>(self) -> Result<C, RpcError> {
        serde_json::from_value(self.parameters).map_err(RpcError::not_understood)
    }
}

/// Converts parameters or a reply to JSON.
pub fn to_value(typed: &impl Serialize) -> Response {
    serde_json::to_value(typed)
        .map_err(|error| RpcError::new(FailureClass::System, format!("cannot write JSON ({error})")))
}
