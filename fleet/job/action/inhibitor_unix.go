//go:build unix

package action

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// inhibitorsApplyToRoot reports whether logind refuses even root's shutdown while a program holds
// an inhibitor lock, as it does since systemd 257.
func (m machine) inhibitorsApplyToRoot(ctx context.Context) bool {
	if !m.hasSystemd() {
		return false
	}

	var version int
	out, _ := m.runProgram(ctx, "", "systemctl", "--version") // if this fails, so does the shutdown command
	_, _ = fmt.Sscanf(out, "systemd %d", &version)
	return version >= 257
}

// checkInhibitors returns an error that lists the locks which block a shutdown, if there are any
// (org.freedesktop.login1(5)).
func (m machine) checkInhibitors(ctx context.Context, verb string) error {
	hint := "warren reboot --force"
	if verb == "poweroff" {
		hint = "warren shutdown --force"
	}

	// Each lock has the fields what, who, why, mode, uid and pid.
	var response struct{ Data [1][][6]any }
	out, err := m.runProgram(ctx, "", "busctl", "--json=short", "call", "org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager", "ListInhibitors")
	if err == nil {
		d := json.NewDecoder(strings.NewReader(out))
		d.UseNumber()
		err = d.Decode(&response)
	}
	if err != nil && !m.fileExists("/run/systemd/inhibit") { // logind has never run, as on an appliance without D-Bus
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot tell whether a program inhibits a shutdown (%w); %s goes ahead all the same", err, hint)
	}

	var holders []string
	for _, lock := range response.Data[0] {
		if lock[3] == "block" && slices.Contains(strings.Split(fmt.Sprint(lock[0]), ":"), "shutdown") {
			holders = append(holders, fmt.Sprintf("%.80q (pid %v, uid %v: %.200q)", lock[1], lock[5], lock[4], lock[2]))
		}
	}
	if len(holders) > 0 {
		return fmt.Errorf("the machine stays up, because shutting down is inhibited by %s; try again later, or pass it with %s", strings.Join(holders, " and "), hint)
	}
	return nil
}
