package engine

import (
	"errors"
	"fmt"

	"github.com/tailscale/wireguard-go/tun"
	"tailscale.com/net/netmon"
	"tailscale.com/types/logger"
	"tailscale.com/wgengine/router"
)

// ErrNoDevice says that the system gives this process no tunnel device of
// which the overlay could make use.
var ErrNoDevice = errors.New("no tunnel device")

// noDevice is an ErrNoDevice in words for people.
type noDevice struct {
	text  string
	cause error
}

func (e *noDevice) Error() string        { return e.text }
func (e *noDevice) Unwrap() error        { return e.cause }
func (e *noDevice) Is(target error) bool { return target == ErrNoDevice }

// attach decides where overlay packets meet IP. in is the device of ModeUserspace.
func (e *Engine) attach(in tun.Device, logf logger.Logf) (tun.Device, router.Router, error) {
	if e.opts.Mode == ModeUserspace {
		return in, router.NewFake(logf), nil
	}
	dev, rt, err := openDevice(e.opts)
	switch {
	case err == nil:
	case e.opts.Mode == ModeAuto:
		e.opts.Mode = ModeUserspace
		e.trouble.Store(&err)
		return in, router.NewFake(logf), nil
	default:
		return nil, nil, err
	}
	e.opts.Mode = ModeKernel
	if e.device, err = dev.Name(); err != nil {
		return nil, nil, fmt.Errorf("name tun device: %w", err)
	}
	netmon.SetTailscaleInterfaceProps(e.device, 0)
	if e.bypass, err = newBypass(dev, e.device, &e.guard, e.opts.MTU); err != nil {
		return nil, nil, err
	}
	e.guard.bursts = newBursts(e.bypass, e.opts.MTU)
	return e.guard.bursts, rt, nil
}

// TryDevice tells whether ModeKernel would work here: it makes a device for a
// moment.
func TryDevice() error {
	dev, rt, err := openDevice(Options{Device: "warren-try", MTU: defaultMTU})
	if err != nil {
		return err
	}
	return errors.Join(rt.Close(), dev.Close())
}

// Trouble is what people should know of the tunnel's device: why ModeAuto
// became ModeUserspace, or why the device lacks an address or a route just now.
// It is nil where there is nothing to tell.
func (e *Engine) Trouble() error {
	if err := e.trouble.Load(); err != nil {
		return *err
	}
	return nil
}
