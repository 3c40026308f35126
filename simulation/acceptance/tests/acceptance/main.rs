//! Tests of the model Kubernetes API, the manual and the rules for shared code.

mod conformance;
mod model_kubernetes;
mod pages;
mod shared_code;
