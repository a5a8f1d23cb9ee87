//go:build !linux

package resolver

import (
	"context"
	"errors"
)

// Only on Linux does a node have a network interface.

func (HostsFile) rewrite(func([]byte) []byte) error { return errors.ErrUnsupported }

type resolved struct{ changed chan struct{} }

func (*resolved) set(context.Context, link) error { return errors.ErrUnsupported }

func (*resolved) close() {}
