//! Values of the engine whose types the compiler need not look into. Pure.
//!
//! Sessions, plans and statements are of types that contain each other in circles. Whether they may be shared between threads takes
//! the compiler seconds to prove, for every function that holds one while it waits: minutes for this crate. Here it is proven once
//! for each type, where a value is put into a [`Held`].

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Weak};

trait Holds<T> {
    fn value(&self) -> &T;
}

struct Value<T>(T);

impl<T> Holds<T> for Value<T> {
    fn value(&self) -> &T {
        &self.0
    }
}

/// A shared value.
pub struct Held<T>(Arc<dyn Holds<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Held<T> {
    pub fn new(value: T) -> Self {
        Self(Arc::new(Value(value)))
    }
}

impl<T> Held<T> {
    /// The same value for those that do not keep it.
    pub fn downgrade(&self) -> Weakly<T> {
        Weakly(Arc::downgrade(&self.0))
    }
}

impl<T> Clone for Held<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Deref for Held<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.value()
    }
}

impl<T: fmt::Debug> fmt::Debug for Held<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.value().fmt(formatter)
    }
}

/// A value that is there as long as others hold it.
pub struct Weakly<T>(Weak<dyn Holds<T> + Send + Sync>);

impl<T> Weakly<T> {
    pub fn upgrade(&self) -> Option<Held<T>> {
        self.0.upgrade().map(Held)
    }
}
