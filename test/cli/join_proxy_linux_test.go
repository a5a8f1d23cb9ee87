package cli

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/netnstest"
	"warren/internal/testing/proxytest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// An office whose only way out is squid, which allows port 443:
//
//	pc 10.77.0.9 --> squid 10.77.0.1 --> hq 198.51.100.1:443
//
// A machine beside hq has a proxy in its environment that leads nowhere.
func TestBehindProxy(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Wire(t, "office0", "office", "10.77.0.%d/24")
	netnstest.Sh(t, "ip addr add 198.51.100.1/32 dev lo")
	squid := proxytest.Squid(t, "10.77.0.1", "198.51.100.1", "443")
	_, port, _ := net.SplitHostPort(squid)
	netnstest.Sh(t, `nft add table inet office
		nft add chain inet office in '{ type filter hook input priority 0; }'
		nft add rule inet office in iif office0 tcp dport `+port+` accept
		nft add rule inet office in iif office0 drop`)

	dir := t.TempDir()
	command := func(machine, proxy string, args ...string) *exec.Cmd {
		line := append([]string{"warren", "--state", filepath.Join(dir, machine), "--yes"}, args...)
		if machine == "pc" {
			line = append([]string{"ip", "netns", "exec", "office"}, line...)
		}
		cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "HTTPS_PROXY=" + proxy}
		cmd.SysProcAttr = harness.KilledWithParent()
		return cmd
	}
	until := func(want, machine, proxy string, args ...string) (out []byte) {
		t.Helper()
		defer func() {
			if t.Failed() {
				t.Logf("%s printed:\n%s", machine, out)
			}
		}()
		waittest.Until(t, strings.Join(args, " ")+" says "+want, func() bool {
			out, _ = command(machine, proxy, args...).CombinedOutput()
			return strings.Contains(string(out), want)
		})
		return out
	}
	up := func(machine, proxy string, args ...string) {
		t.Helper()
		cmd := command(machine, proxy, append([]string{"up", "--tun", "userspace", "--names", "off"}, args...)...)
		cmd.Stderr = t.Output()
		node, err := harness.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			node.Kill()
			if err := node.CheckForCrash(); err != nil {
				t.Error(err)
			}
		})
	}

	until("home", "hq", "", "init", "--name", "home", "--node", "hq")
	up("hq", "", "--public", "198.51.100.1:443", "--listen-tls", "443")
	var invite struct{ Link string }
	if err := json.Unmarshal(until("https://198.51.100.1:443/", "hq", "", "invite", "--lasting", "--json"), &invite); err != nil {
		t.Fatal(err)
	}

	// The node, as a service would, runs without the environment in which the machine joined.
	until("Waiting for approval", "pc", "http://"+proxytest.User+":"+proxytest.Password+"@"+squid, "join", "--unattended", "--name", "pc", invite.Link)
	up("pc", "")
	until("pc has joined", "hq", "", "approve", "pc")
	until(`"inventory_state": "reported"`, "hq", "", "device", "pc", "--json")
	until("through-the-proxy", "hq", "", "shell", "pc", "--user", "root", "--", "printf", "through-%s-proxy", "the")
	until(squid+" leads to the controller", "pc", "", "doctor")

	const dead = "http://198.51.100.1:9"
	until("Waiting for approval", "beside", dead, "join", "--unattended", "--name", "beside", invite.Link)
	up("beside", dead, "--listen", ":41830")
	until("beside has joined", "hq", "", "approve", "beside")
	until(`"inventory_state": "reported"`, "hq", "", "device", "beside", "--json")
	until("not needed: a controller answers directly", "beside", dead, "doctor")
}
