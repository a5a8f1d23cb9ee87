package action

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// serviceTimeoutSeconds is how long a service gets to start or stop, as under systemd.
const serviceTimeoutSeconds = 90

func (machine) checkServiceManager() error { return nil }

// windowsService is an open service of the Windows service control manager.
type windowsService struct {
	*mgr.Service
	manager *mgr.Mgr
}

// openService opens a service with only the rights that v needs, since many services grant SYSTEM
// no more. An underscore in name matches any character that a job cannot have in a service's name.
func openService(manager *mgr.Mgr, name string, v serviceVerb) (windowsService, error) {
	access := uint32(windows.SERVICE_QUERY_STATUS | windows.SERVICE_QUERY_CONFIG)
	access |= map[serviceVerb]uint32{
		start: windows.SERVICE_START, stop: windows.SERVICE_STOP | windows.SERVICE_ENUMERATE_DEPENDENTS,
		restart: windows.SERVICE_START | windows.SERVICE_STOP | windows.SERVICE_ENUMERATE_DEPENDENTS,
		enable:  windows.SERVICE_CHANGE_CONFIG, disable: windows.SERVICE_CHANGE_CONFIG,
	}[v]

	all, err := manager.ListServices() // without drivers
	if err != nil {
		return windowsService{}, fmt.Errorf("list services: %w", err)
	}
	// Look for the exact name first, and only then treat underscores as wildcards.
	found := slices.DeleteFunc(slices.Clone(all), func(installed string) bool { return !strings.EqualFold(installed, name) })
	if len(found) == 0 {
		found = slices.DeleteFunc(all, func(installed string) bool {
			return !slices.EqualFunc([]rune(strings.ToLower(installed)), []rune(strings.ToLower(name)), func(a, b rune) bool {
				isDigit := '0' <= a && a <= '9'
				isLetter := 'a' <= a && a <= 'z'
				matchesWildcard := b == '_' && !isDigit && !isLetter
				return a == b || matchesWildcard
			})
		})
	}
	if len(found) != 1 {
		return windowsService{}, fmt.Errorf("there is no service %s; warren device NAME --services lists them", name)
	}

	h, err := windows.OpenService(manager.Handle, windows.StringToUTF16Ptr(found[0]), access)
	if err != nil {
		return windowsService{}, fmt.Errorf("%s %s: %w", v, name, withAdvice(err))
	}
	return windowsService{&mgr.Service{Name: found[0], Handle: h}, manager}, nil
}

func withAdvice(err error) error {
	switch {
	case errors.Is(err, os.ErrPermission):
		return errors.New("access is denied; try again as root, unless Windows protects the service")
	case errors.Is(err, windows.ERROR_SERVICE_DISABLED):
		return errors.New("it is disabled; warren service enable changes that")
	}
	return err
}

// stateFor returns the part of the service's state that v changes, in the inventory's terms.
func (s windowsService) stateFor(v serviceVerb) (string, error) {
	if v == enable || v == disable {
		var config struct { // the configuration with its strings takes at most 8 KiB
			windows.QUERY_SERVICE_CONFIG
			_ [8 << 10]byte
		}
		err := windows.QueryServiceConfig(s.Handle, &config.QUERY_SERVICE_CONFIG, 8<<10, new(uint32))
		return map[uint32]string{mgr.StartAutomatic: "enabled", mgr.StartManual: "manual", mgr.StartDisabled: "disabled"}[config.StartType], err
	}

	status, err := s.Query()
	switch code := windows.Errno(status.Win32ExitCode); {
	case status.State == svc.Stopped && code != 0 && code != windows.ERROR_SERVICE_NEVER_STARTED:
		return "failed", err
	case status.State == svc.Stopped:
		return "stopped", err
	case status.State == svc.StartPending:
		return "starting", err
	}
	return "running", err
}

// changeService applies v to one service, and checks the state afterwards.
func (m machine) changeService(ctx context.Context, c job.Call, v serviceVerb, name string) error {
	h, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT|windows.SC_MANAGER_ENUMERATE_SERVICE)
	if err != nil {
		return fmt.Errorf("reach the service control manager: %w", withAdvice(err))
	}
	manager := &mgr.Mgr{Handle: h}
	defer manager.Disconnect() //nolint:errcheck // closes a handle

	s, err := openService(manager, strings.TrimSuffix(name, ".service"), v)
	if err != nil {
		return err
	}
	defer s.Close()

	before, err := s.stateFor(v)
	atBoot, _ := s.stateFor(enable) // the inventory counts only enabled services as failed
	switch {
	case err != nil:
		return fmt.Errorf("read the state of %s: %w", name, err)
	case len(c.GetArgs()) == 0 && (before != "failed" || atBoot != "enabled"): // the name is from an alert, and unsigned
		fmt.Fprintf(c.Stdout, "%s has not failed, so it was left alone\n", name)
		return nil
	}

	controlErr := withAdvice(m.controlService(ctx, c, s, v))
	if controlErr == nil && v.startsService() {
		m.sleepSeconds(ctx, 1) // most services count as started before they have read their settings
	}

	state, err := s.stateFor(v)
	if err != nil {
		return errors.Join(controlErr, err)
	}
	if controlErr == nil || state != before {
		c.Changed(&jobv1.Change{Kind: "service", Subject: name, Before: before, After: state})
	}

	switch {
	case controlErr != nil:
		return fmt.Errorf("%s %s: %w", v, name, controlErr)
	case v.startsService() && state == "failed":
		return fmt.Errorf("%s was started and has failed; see the machine's event log System", name)
	}
	fmt.Fprintf(c.Stdout, "%s is %s\n", name, state)
	return nil
}

// controlService applies v to s. Before it stops s, it stops the services that depend on s. A
// restart starts them all again, even if the job has been cancelled meanwhile.
func (m machine) controlService(ctx context.Context, c job.Call, s windowsService, v serviceVerb) (err error) {
	switch v {
	case enable, disable:
		const same = windows.SERVICE_NO_CHANGE
		kind := map[serviceVerb]uint32{enable: mgr.StartAutomatic, disable: mgr.StartDisabled}[v]
		return windows.ChangeServiceConfig(s.Handle, same, kind, same, nil, nil, nil, nil, nil, nil, nil)
	case start:
		return m.startService(ctx, s)
	case restart:
		ctx = context.WithoutCancel(ctx)
	case stop: // handled below
	}

	dependents, err := s.ListDependentServices(svc.Active) // in the order to stop them in
	if err != nil {
		return err
	}
	var toStop []windowsService
	for _, name := range dependents {
		if err := v.protectOwnUnit(name + ".service"); err != nil {
			return err
		}
		d, err := openService(s.manager, name, v)
		if err != nil {
			return err
		}
		defer d.Close()
		fmt.Fprintf(c.Stdout, "%s depends on %s, and has to %s too\n", maskUnprintable(name), s.Name, v)
		toStop = append(toStop, d)
	}
	toStop = append(toStop, s)

	for i := 0; i < len(toStop) && err == nil; i++ {
		err = m.stopService(ctx, toStop[i])
	}
	if v == restart {
		for _, one := range slices.Backward(toStop) {
			err = errors.Join(err, m.startService(ctx, one))
		}
	}
	return err
}

func (m machine) startService(ctx context.Context, s windowsService) error {
	if _, err := m.awaitStableState(ctx, s); err != nil {
		return err
	}
	if err := s.Start(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING) {
		return err
	}
	_, err := m.awaitStableState(ctx, s)
	return err
}

func (m machine) stopService(ctx context.Context, s windowsService) error {
	if state, err := m.awaitStableState(ctx, s); err != nil || state == svc.Stopped {
		return err
	}
	if _, err := s.Control(svc.Stop); err != nil && !errors.Is(err, windows.ERROR_SERVICE_NOT_ACTIVE) {
		return err
	}
	_, err := m.awaitStableState(ctx, s, svc.Running, svc.Paused)
	return err
}

// awaitStableState waits while a service is starting, stopping or in a state listed in others.
func (m machine) awaitStableState(ctx context.Context, s windowsService, others ...svc.State) (svc.State, error) {
	const step = 0.1
	for waited := 0.0; waited < serviceTimeoutSeconds; waited += step {
		status, err := s.Query()
		isPending := status.State == svc.StartPending || status.State == svc.StopPending || slices.Contains(others, status.State)
		if err != nil || !isPending {
			return status.State, err
		}
		if !m.sleepSeconds(ctx, step) {
			return 0, ctx.Err()
		}
	}
	return 0, fmt.Errorf("%s has neither started nor stopped after %d s; warren process kill ends its process", s.Name, serviceTimeoutSeconds)
}
