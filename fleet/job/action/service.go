package action

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// serviceVerb is an operation on a system service. Its values are also systemctl's commands.
type serviceVerb string

const (
	start   serviceVerb = "start"
	stop    serviceVerb = "stop"
	restart serviceVerb = "restart"
	enable  serviceVerb = "enable"
	disable serviceVerb = "disable"
)

// ownUnit is the node's own service. Once it is stopped, nobody can start it remotely.
const ownUnit = "warren.service"

func (v serviceVerb) startsService() bool { return v == start || v == restart }

func (v serviceVerb) checkArgs(a *jobv1.Action) error {
	if len(a.GetArgs()) == 0 && !v.startsService() {
		return fmt.Errorf("name the services to %s", v)
	}

	for _, name := range a.GetArgs() {
		unit, err := unitName(name)
		if err != nil {
			return err
		}
		if err := v.protectOwnUnit(unit); err != nil {
			return err
		}
	}
	return checkArgsAndOptions(a)
}

func (v serviceVerb) protectOwnUnit(unit string) error {
	if strings.EqualFold(unit, ownUnit) && (v == stop || v == disable) {
		return fmt.Errorf("to %s warren itself would cut the machine off; if you mean to, use warren run with systemctl or sc", v)
	}
	return nil
}

// unitName validates a service's name, and returns it as a systemd unit. It allows the characters
// of systemd.unit(5) and the $ of Windows names, so the name cannot be a pattern. Targets and
// mounts are not services: reboot.target becomes reboot.target.service, which does not exist.
func unitName(name string) (string, error) {
	isForbidden := func(r rune) bool {
		isLower := 'a' <= r && r <= 'z'
		isUpper := 'A' <= r && r <= 'Z'
		isDigit := '0' <= r && r <= '9'
		isAlphanumeric := isLower || isUpper || isDigit
		return !isAlphanumeric && !strings.ContainsRune(`:-_.\@$`, r)
	}
	hasValidLength := name != "" && len(name) <= 247
	if !hasValidLength || strings.ContainsAny(name[:1], "-.@$") || strings.ContainsFunc(name, isForbidden) {
		return "", fmt.Errorf("%.80q is not the name of a service; use one such as nginx, getty@tty1 or Spooler, with _ for a blank, and no display name", name)
	}

	if !slices.Contains([]string{".service", ".socket", ".timer", ".path"}, path.Ext(name)) {
		name += ".service"
	}
	return name, nil
}

// changeServices applies v to each service in the arguments or, without arguments, to the service
// whose alert triggered the job (c.Thing).
func (m machine) changeServices(ctx context.Context, c job.Call, v serviceVerb) error {
	switch err := m.checkServiceManager(); {
	case err != nil:
		return err
	case len(c.GetArgs()) > 0:
		return tryEach(ctx, c.GetArgs(), func(name string) error { return m.changeService(ctx, c, v, name) })
	case c.Thing == "":
		return fmt.Errorf("name the services to %s; only a job that an alert about a service starts can do without", v)
	}
	return m.changeService(ctx, c, v, c.Thing)
}
