//go:build !windows

package service

import "context"

// MakeWay does nothing: here a program that runs can be replaced.
func MakeWay() error { return nil }

// OpenFirewall does nothing: the firewall is the administrator's.
func OpenFirewall(context.Context) error { return nil }

// RetryStarts does nothing: systemd and launchd restart a node whose start has failed.
func RetryStarts(context.Context) error { return nil }

// passesHere knows no causes beside passing.
func passesHere(error) bool { return false }
