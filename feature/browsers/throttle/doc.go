// Package throttle limits how often strangers may try something, by their address.
//
// Addresses are hashed into a fixed number of token buckets. That bounds the memory, and also the
// attempts of somebody with many addresses. The price is that two addresses may share a bucket.
package throttle
