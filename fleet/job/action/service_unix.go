//go:build unix

package action

import (
	"context"
	"errors"
	"fmt"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// unit has the properties of a systemd unit that systemctl show prints.
type unit struct{ id, load, active, sub, file string }

// stateFor returns the part of the unit's state that v changes, in the inventory's terms.
func (u unit) stateFor(v serviceVerb) string {
	switch {
	case v == enable || v == disable:
		return u.file
	case u.active == "failed" || u.sub == "auto-restart":
		return "failed"
	case u.active == "activating":
		return "starting"
	case u.active == "inactive" || u.active == "deactivating":
		return "stopped"
	case u.sub == "exited":
		return "exited"
	}
	return "running"
}

func (m machine) readUnit(ctx context.Context, name string) (u unit, err error) {
	out, err := m.runProgram(ctx, "", "systemctl", "show", "--property=Id,LoadState,ActiveState,SubState,UnitFileState", "--", name)
	fields := map[string]*string{"Id": &u.id, "LoadState": &u.load, "ActiveState": &u.active, "SubState": &u.sub, "UnitFileState": &u.file}
	for line := range strings.Lines(out) {
		if key, value, _ := strings.Cut(strings.TrimSpace(line), "="); fields[key] != nil {
			*fields[key] = value
		}
	}
	return u, err
}

func (m machine) checkServiceManager() error {
	if !m.hasSystemd() {
		return errors.New("this machine does not run systemd; use warren run with its own service command")
	}
	return nil
}

// changeService applies v to one service with systemctl, and checks the state afterwards.
func (m machine) changeService(ctx context.Context, c job.Call, v serviceVerb, name string) error {
	fullName, err := unitName(name)
	if err != nil {
		return err
	}

	before, err := m.readUnit(ctx, fullName)
	switch {
	case err != nil:
		return err
	case before.load == "not-found" && before.active == "inactive":
		return fmt.Errorf("there is no service %s; warren device NAME --services lists them", name)
	case len(c.GetArgs()) == 0 && before.active != "failed": // the name is from an alert, and unsigned
		fmt.Fprintf(c.Stdout, "%s has not failed, so it was left alone\n", name)
		return nil
	}
	if err := v.protectOwnUnit(before.id); err != nil { // name may be an alias of warren's unit
		return err
	}

	if v.startsService() && before.active == "failed" {
		_, _ = m.runProgram(ctx, "", "systemctl", "reset-failed", "--", fullName) // lifts the start limit; if not, the next call fails
	}
	_, controlErr := m.runProgram(ctx, "", "systemctl", "--no-ask-password", string(v), "--", fullName)
	if controlErr == nil && v.startsService() {
		m.sleepSeconds(ctx, 1) // most services count as started before they have read their settings
	}

	after, err := m.readUnit(ctx, fullName)
	if err != nil {
		return errors.Join(controlErr, err)
	}
	state := after.stateFor(v)
	if controlErr == nil || state != before.stateFor(v) {
		c.Changed(&jobv1.Change{Kind: "service", Subject: name, Before: before.stateFor(v), After: state})
	}

	enableHadNoEffect := v == enable && (state == "static" || state == "disabled")
	disableHadNoEffect := v == disable && state != "disabled" && !strings.HasPrefix(state, "masked")
	switch {
	case controlErr != nil:
		return fmt.Errorf("%s %s: %w", v, name, controlErr)
	case v.startsService() && state == "failed":
		return fmt.Errorf("%s was started and has failed; see journalctl -u %s", name, fullName)
	case enableHadNoEffect, disableHadNoEffect:
		return fmt.Errorf("%s is %s, which systemctl %s does not change; see systemctl cat %s", name, state, v, fullName)
	}

	fmt.Fprintf(c.Stdout, "%s is %s\n", name, state)
	return nil
}
