//! Interned names of elements and attributes.

use std::sync::Arc;

/// The index of an interned name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Symbol(pub(super) u32);

const EMPTY: u32 = u32::MAX;

/// A hash table of names, with a fixed hash function and open addressing. It is never iterated.
#[derive(Debug, Clone)]
pub(crate) struct Names {
    texts: Vec<Arc<str>>,
    hashes: Vec<u32>,
    buckets: Vec<u32>,
}

impl Default for Names {
    fn default() -> Self {
        Names { texts: Vec::new(), hashes: Vec::new(), buckets: vec![EMPTY; 256] }
    }
}

impl Names {
    pub(crate) fn len(&self) -> usize {
        self.texts.len()
    }

    pub(crate) fn text(&self, symbol: Symbol) -> &str {
        &self.texts[symbol.0 as usize]
    }

    /// Returns the symbol of a name, if it is interned. Inlined, so that the compiler can hash a literal.
    #[inline]
    pub(crate) fn find(&self, text: &str) -> Option<Symbol> {
        self.slot(text, hash(text)).ok()
    }

    /// Interns a name. The caller has checked that it is a valid XML name.
    pub(crate) fn intern(&mut self, text: &str) -> Symbol {
        let hash = hash(text);
        match self.slot(text, hash) {
            Ok(symbol) => symbol,
            Err(bucket) => self.add(text, hash, bucket),
        }
    }

    fn add(&mut self, text: &str, hash: u32, bucket: usize) -> Symbol {
        let symbol = self.texts.len() as u32;
        self.texts.push(text.into());
        self.hashes.push(hash);
        self.buckets[bucket] = symbol;
        if self.texts.len() * 2 > self.buckets.len() {
            self.grow();
        }
        Symbol(symbol)
    }

    fn grow(&mut self) {
        let size = self.buckets.len() * 2;
        self.buckets = vec![EMPTY; size];
        for (symbol, hash) in self.hashes.iter().enumerate() {
            let mut bucket = *hash as usize & (size - 1);
            while self.buckets[bucket] != EMPTY {
                bucket = (bucket + 1) & (size - 1);
            }
            self.buckets[bucket] = symbol as u32;
        }
    }

    /// Returns the name's symbol, or in `Err` the free bucket for it.
    fn slot(&self, text: &str, hash: u32) -> Result<Symbol, usize> {
        let mask = self.buckets.len() - 1;
        let mut bucket = hash as usize & mask;
        loop {
            let symbol = self.buckets[bucket];
            if symbol == EMPTY {
                return Err(bucket);
            }
            if self.hashes[symbol as usize] == hash && *self.texts[symbol as usize] == *text {
                return Ok(Symbol(symbol));
            }
            bucket = (bucket + 1) & mask;
        }
    }
}

#[inline]
fn hash(text: &str) -> u32 {
    const FACTOR: u64 = 0x9E37_79B9_7F4A_7C15;
    let bytes = text.as_bytes();
    let mix = |state: u64, word: u64| (state ^ word).wrapping_mul(FACTOR).rotate_left(29);
    let mut state = bytes.len() as u64;
    if let Some(last) = bytes.last_chunk::<8>() {
        let mut rest = bytes;
        while let Some((word, after)) = rest.split_first_chunk::<8>() {
            state = mix(state, u64::from_le_bytes(*word));
            rest = after;
        }
        state = mix(state, u64::from_le_bytes(*last));
    } else if let (Some(first), Some(last)) = (bytes.first_chunk::<4>(), bytes.last_chunk::<4>()) {
        let (first, last) = (u32::from_le_bytes(*first), u32::from_le_bytes(*last));
        state = mix(state, u64::from(first) | u64::from(last) << 32);
    } else if let [first, .., last] = bytes {
        state = mix(state, u64::from(*first) | u64::from(bytes[1]) << 8 | u64::from(*last) << 16);
    } else if let [only] = bytes {
        state = mix(state, u64::from(*only));
    }
    (state.wrapping_mul(FACTOR) >> 32) as u32
}
