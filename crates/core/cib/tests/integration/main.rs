//! The CIB against the project's cases and documents.

mod corpus;
mod old_names;
mod xpath;
