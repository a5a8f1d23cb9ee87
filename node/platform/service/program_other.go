//go:build !windows

package service

import "context"

// MakeWay prepares the installed binary for an upgrade on Windows. It does nothing here, because a
// running binary can be replaced.
func MakeWay() error { return nil }

// OpenFirewall does nothing, because the firewall is left to the administrator.
func OpenFirewall(context.Context) error { return nil }

// RetryStarts does nothing: systemd and launchd restart a node whose start has failed.
func RetryStarts(context.Context) error { return nil }

// isTransientOSError always returns false, because this system has no transient errors beyond
// transientErrors.
func isTransientOSError(error) bool { return false }
