// Package durable writes files whose content is on disk when the call returns.
// Only their owner can read them. Callers serialise the writes to one path.
package durable
