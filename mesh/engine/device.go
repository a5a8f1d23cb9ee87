package engine

import (
	"errors"
	"fmt"

	"github.com/tailscale/wireguard-go/tun"
	"tailscale.com/net/netmon"
	"tailscale.com/types/logger"
	"tailscale.com/wgengine/router"
)

// ErrNoDevice means that the operating system gives this process no usable TUN device.
var ErrNoDevice = errors.New("no tunnel device")

// noDeviceError is an ErrNoDevice with an explanation for the user.
type noDeviceError struct {
	text  string
	cause error
}

func (e *noDeviceError) Error() string        { return e.text }
func (e *noDeviceError) Unwrap() error        { return e.cause }
func (e *noDeviceError) Is(target error) bool { return target == ErrNoDevice }

// attachDevice returns the tunnel's device and router for the engine's mode. It resolves ModeAuto
// to ModeKernel if a TUN device can be opened, and otherwise to ModeUserspace.
func (e *Engine) attachDevice(userDev tun.Device, logf logger.Logf) (tun.Device, router.Router, error) {
	if e.opts.Mode == ModeUserspace {
		return userDev, router.NewFake(logf), nil
	}

	dev, rt, err := openDevice(e.opts)
	switch {
	case err == nil: // continue with the TUN device below
	case e.opts.Mode == ModeAuto:
		e.opts.Mode = ModeUserspace
		e.deviceErr.Store(&err)
		return userDev, router.NewFake(logf), nil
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
	e.guard.bursts = newBurstDevice(e.bypass, e.opts.MTU)
	return e.guard.bursts, rt, nil
}

// TryDevice checks that ModeKernel would work here, by briefly creating a TUN device.
func TryDevice() error {
	dev, rt, err := openDevice(Options{Device: "warren-try", MTU: defaultMTU})
	if err != nil {
		return err
	}
	return errors.Join(rt.Close(), dev.Close())
}

// Trouble returns a problem with the TUN device that the user should know of: why ModeAuto became
// ModeUserspace, or why the device currently lacks an address or a route. It returns nil if there
// is no problem.
func (e *Engine) Trouble() error {
	if err := e.deviceErr.Load(); err != nil {
		return *err
	}
	return nil
}
