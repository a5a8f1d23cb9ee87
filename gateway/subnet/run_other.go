//go:build !linux

package subnet

import "context"

// Run has nothing to do: gateways on this system forward in userspace.
func (f *Forwarder) Run(context.Context) error { return nil }

// Undo has nothing to remove.
func Undo(context.Context, Config) error { return nil }

// AnswerDirectly has nothing to do: only Linux machines can use an exit.
func AnswerDirectly(context.Context, string) error { return nil }

func hostTables(context.Context) []*table { return nil }
