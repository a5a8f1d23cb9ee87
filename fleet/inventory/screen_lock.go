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

// A desktop counts as installed if GNOMEShell or PlasmaShell exists. KDELockFile has KDE's screen
// lock settings for all users.
const (
	GNOMEShell  = "/usr/bin/gnome-shell"
	PlasmaShell = "/usr/bin/plasmashell"
	KDELockFile = "/etc/xdg/kscreenlockerrc"
)

// readScreenLockRules reads the machine-wide rules for locking the screen, not the users' own
// settings. If both GNOME and KDE are installed, the laxer rules count.
func (m machine) readScreenLockRules(ctx context.Context, _ readRequest) (_ reading, err error) {
	rules := &fleetv1.ScreenLockRules{}
	if m.hasFile(GNOMEShell) {
		if rules, err = m.readGNOMELock(ctx); err != nil {
			return reading{}, err
		}
	}
	if m.hasFile(PlasmaShell) {
		if kde := parseKDELock(m.readText(KDELockFile)); rules.Desktop == "" || laxityRank(kde) > laxityRank(rules) {
			rules = kde
		}
	}

	// A session file shows that some other desktop is installed.
	if rules.Desktop == "" && len(m.glob("/usr/share/*sessions/*.desktop")) > 0 {
		return reading{}, unsupportedErrorf("warren reads the screen lock of GNOME and KDE only")
	}
	return newReading(&fleetv1.Inventory{ScreenLockRules: rules}), nil
}

// laxityRank returns a number that is higher for laxer rules. Never locking is the laxest. A rule
// that users can change is laxer than any enforced rule.
func laxityRank(r *fleetv1.ScreenLockRules) int64 {
	if r.IdleSeconds == 0 {
		return math.MaxInt64
	}
	return int64(r.IdleSeconds) + ifElse[int64](r.Enforced, 0, math.MaxUint32)
}

// readGNOMELock asks gsettings for GNOME's machine-wide rules. It hides the current user's
// configuration, so that the answers are those for a user without a home folder.
func (m machine) readGNOMELock(ctx context.Context) (_ *fleetv1.ScreenLockRules, err error) {
	command := m.command
	m.command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := command(ctx, name, args...)
		if cmd != nil {
			cmd.Env = append(cmd.Env, "XDG_CONFIG_HOME=/dev/null", "XDG_RUNTIME_DIR=/dev/null")
		}
		return cmd
	}

	rules := &fleetv1.ScreenLockRules{Desktop: "GNOME", Enforced: true}
	// After the first error, gsettings is not run again.
	gsettings := func(verb, schema, key string) (answer string) {
		if err == nil {
			err = m.runProgram(ctx, lineParser(func(line []byte) { answer = string(line) }), "gsettings", verb, "org.gnome.desktop."+schema, key)
		}
		return strings.TrimPrefix(answer, "uint32 ")
	}
	// The rules are enforced only if users can write none of the keys.
	getSetting := func(schema, key string) string {
		rules.Enforced = rules.Enforced && gsettings("writable", schema, key) == "false"
		return gsettings("get", schema, key)
	}

	idleDelay := parseNumber(getSetting("session", "idle-delay"))
	lockDelay := parseNumber(getSetting("screensaver", "lock-delay"))
	lockEnabled := getSetting("screensaver", "lock-enabled")
	if err == nil && lockEnabled != "true" && lockEnabled != "false" {
		err = errors.New("gsettings does not say whether the screen locks")
	}
	if lockEnabled == "true" && idleDelay > 0 {
		rules.IdleSeconds = uint32(min(idleDelay+lockDelay, math.MaxUint32))
	}
	return rules, err
}

// parseKDELock parses KDE's screen lock settings, which are in KConfig's format. There, "[$i]"
// makes a key or a group immutable, or the whole file if it stands at the top.
func parseKDELock(text string) *fleetv1.ScreenLockRules {
	// Start with KDE's defaults. Timeout is in minutes.
	values := map[string]string{"Autolock": "true", "Timeout": "5"}
	isKeyImmutable := map[string]bool{}
	inDaemonGroup := false
	allImmutable := strings.HasPrefix(text, "[$i]")
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		name, immutable := strings.CutSuffix(strings.TrimSpace(name), "[$i]")
		if strings.HasPrefix(name, "[") {
			inDaemonGroup = name == "[Daemon]"
			allImmutable = allImmutable || inDaemonGroup && immutable
		} else if inDaemonGroup {
			values[name], isKeyImmutable[name] = strings.TrimSpace(value), immutable
		}
	}

	rules := &fleetv1.ScreenLockRules{Desktop: "KDE", Enforced: allImmutable || isKeyImmutable["Autolock"] && isKeyImmutable["Timeout"]}
	if minutes, _ := strconv.ParseFloat(values["Timeout"], 64); strings.EqualFold(values["Autolock"], "true") && minutes > 0 {
		rules.IdleSeconds = uint32(min(60*minutes, math.MaxUint32))
	}
	return rules
}
