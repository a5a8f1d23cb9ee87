// Package settings edits the alert settings on an admin's or a manager's machine. The settings are
// the receivers file with its sealed secrets, and the adjustments of rules' thresholds. Both are
// signed documents.
//
// The text is edited and signed on this machine, so a controller cannot change what a person signs.
// Each method acts on behalf of the local caller in its context.
package settings
