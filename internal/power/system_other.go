//go:build !linux && !windows

package power

import (
	"context"
	"errors"
	"io"
)

type unsupported struct{}

func newSystem(Config) system { return unsupported{} }

func (unsupported) watchSleep(context.Context, func(Status)) error { return nil }

func (unsupported) keepAwake(context.Context) (io.Closer, error) { return nil, errors.ErrUnsupported }
