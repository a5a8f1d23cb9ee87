// Package sources lists, signs, removes and tests sources on a technician's node. A source is a
// signed document that tells warren to poll an address, a subnet, a broker or a cloud account.
package sources
