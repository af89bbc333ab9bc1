//! Records of JSON. `lake_kernels` scans those that follow the standard; `tape` parses any other, and `standard` rewrites it for
//! that scanner. Pure.

mod decoder;
mod inference;
pub(crate) mod standard;
pub(crate) mod tape;
pub(crate) mod variant;

pub use self::decoder::{DecodedJson, JsonDecoder, JsonOrigin};
pub use self::inference::{InferredType, JsonInference};
pub use self::tape::JsonSyntax;
