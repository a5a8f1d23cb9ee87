// Package settings edits the alert settings on an admin's machine: the receivers file with its
// sealed secrets, and the thresholds that adjust rules. Both are signed documents.
//
// The text is edited and signed here, so a controller cannot change what an admin signs. Each
// method acts for the local caller of its context.
package settings
