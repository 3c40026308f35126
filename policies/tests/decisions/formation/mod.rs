//! How a cluster comes to be: founded on empty volumes, or adopted with its data.

mod adoption;
mod copies;
mod datacenters;
mod founding;
mod restoration;
mod world;
