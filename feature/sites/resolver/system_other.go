//go:build !linux

package resolver

import (
	"context"
	"errors"
)

// A node has a network interface only on Linux, so on other systems it publishes no names.

func (HostsFile) rewriteFile(func([]byte) []byte) error { return errors.ErrUnsupported }

type resolvedClient struct{ changed chan struct{} }

func (*resolvedClient) configureLink(context.Context, linkConfig) error { return errors.ErrUnsupported }

func (*resolvedClient) close() {}
