//! Values that are copied often and changed seldom.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A copy-on-write value: clones share it until one of them is changed. It is serialised as the plain value.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct CopyOnChange<T>(Arc<T>);

impl<T> Deref for CopyOnChange<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for CopyOnChange<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

impl<T> From<T> for CopyOnChange<T> {
    fn from(value: T) -> Self {
        CopyOnChange(Arc::new(value))
    }
}

impl<T: Serialize> Serialize for CopyOnChange<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for CopyOnChange<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(CopyOnChange::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_seen_in_one_copy_only() {
        let mut one = CopyOnChange::from(vec![1]);
        let other = one.clone();
        one.push(2);
        assert_eq!((&*one, &*other), (&vec![1, 2], &vec![1]));
        assert_eq!(serde_json::to_string(&one).expect("text"), "[1,2]");
    }
}
