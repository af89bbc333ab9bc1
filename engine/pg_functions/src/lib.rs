//! PostgreSQL's values in Arrow. Pure.
