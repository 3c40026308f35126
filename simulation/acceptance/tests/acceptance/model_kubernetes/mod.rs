//! The model Kubernetes through its public face: preconditions, lifecycle of sets and pods, and real clients.

mod approve;
mod first_size;
mod kubectl;
mod kubelets;
mod pilot_client;
mod preconditions;
mod served;
mod statefulsets;
mod support;
