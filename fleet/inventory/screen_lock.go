package inventory

import (
	"context"
	"errors"
	"math"
	"os/exec"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// By these a desktop counts as installed; KDELockFile has KDE's rules for all users.
const (
	GNOMEShell  = "/usr/bin/gnome-shell"
	PlasmaShell = "/usr/bin/plasmashell"
	KDELockFile = "/etc/xdg/kscreenlockerrc"
)

// screenLockRules reads what the machine prescribes, and no user's own settings.
func (m machine) screenLockRules(ctx context.Context, _ request) (_ reading, err error) {
	rules := &fleetv1.ScreenLockRules{}
	if m.has(GNOMEShell) {
		if rules, err = m.gnomeLock(ctx); err != nil {
			return reading{}, err
		}
	}
	if m.has(PlasmaShell) {
		if kde := kdeLock(m.text(KDELockFile)); rules.Desktop == "" || laxity(kde) > laxity(rules) {
			rules = kde
		}
	}
	if rules.Desktop == "" && len(m.glob("/usr/share/*sessions/*.desktop")) > 0 {
		return reading{}, lacking("warren reads the screen lock of GNOME and KDE only")
	}
	return found(&fleetv1.Inventory{ScreenLockRules: rules}), nil
}

// laxity orders rules: one that users can change is worse than any that they cannot.
func laxity(r *fleetv1.ScreenLockRules) int64 {
	if r.IdleSeconds == 0 {
		return math.MaxInt64
	}
	return int64(r.IdleSeconds) + pick[int64](r.Enforced, 0, math.MaxUint32)
}

// gnomeLock asks as a user without a home would.
func (m machine) gnomeLock(ctx context.Context) (_ *fleetv1.ScreenLockRules, err error) {
	command := m.command
	m.command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := command(ctx, name, args...)
		if cmd != nil {
			cmd.Env = append(cmd.Env, "XDG_CONFIG_HOME=/dev/null", "XDG_RUNTIME_DIR=/dev/null")
		}
		return cmd
	}
	rules := &fleetv1.ScreenLockRules{Desktop: "GNOME", Enforced: true}
	ask := func(verb, schema, key string) (answer string) {
		if err == nil {
			err = m.run(ctx, lines(func(line []byte) { answer = string(line) }), "gsettings", verb, "org.gnome.desktop."+schema, key)
		}
		return strings.TrimPrefix(answer, "uint32 ")
	}
	get := func(schema, key string) string {
		rules.Enforced = rules.Enforced && ask("writable", schema, key) == "false"
		return ask("get", schema, key)
	}
	idle := number(get("session", "idle-delay"))
	delay := number(get("screensaver", "lock-delay"))
	locks := get("screensaver", "lock-enabled")
	if err == nil && locks != "true" && locks != "false" {
		err = errors.New("gsettings does not say whether the screen locks")
	}
	if locks == "true" && idle > 0 {
		rules.IdleSeconds = uint32(min(idle+delay, math.MaxUint32))
	}
	return rules, err
}

// kdeLock reads KConfig's format, in which "[$i]" makes a key, a group or, at its
// top, the whole file immutable.
func kdeLock(text string) *fleetv1.ScreenLockRules {
	values := map[string]string{"Autolock": "true", "Timeout": "5"}
	locked := map[string]bool{}
	inside := false
	all := strings.HasPrefix(text, "[$i]")
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		name, immutable := strings.CutSuffix(strings.TrimSpace(name), "[$i]")
		if strings.HasPrefix(name, "[") {
			inside = name == "[Daemon]"
			all = all || inside && immutable
		} else if inside {
			values[name], locked[name] = strings.TrimSpace(value), immutable
		}
	}
	rules := &fleetv1.ScreenLockRules{Desktop: "KDE", Enforced: all || locked["Autolock"] && locked["Timeout"]}
	if minutes, _ := strconv.ParseFloat(values["Timeout"], 64); strings.EqualFold(values["Autolock"], "true") && minutes > 0 {
		rules.IdleSeconds = uint32(min(60*minutes, math.MaxUint32))
	}
	return rules
}
