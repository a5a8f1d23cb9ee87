package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"runtime"
	"strings"

	"warren/mesh/engine"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

// Finding is the result of one check of warren doctor.
type Finding struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
	// Hint tells the user what to do. It is empty if there is nothing to do.
	Hint string `json:"hint"`
}

func okFinding(check, format string, args ...any) Finding {
	return Finding{Check: check, OK: true, Detail: fmt.Sprintf(format, args...)}
}

func problemFinding(check, hint, format string, args ...any) Finding {
	return Finding{Check: check, Detail: fmt.Sprintf(format, args...), Hint: hint}
}

// errorFinding converts an error into a failed finding.
func errorFinding(check string, err error) Finding {
	f := fault.Of(err)
	return Finding{Check: check, Detail: f.Message, Hint: f.Hint}
}

// Examine checks the machine and the state directory. running holds the options of the node that
// currently uses the directory and its ports, and is nil if no node is running.
func Examine(ctx context.Context, dir platform.Dir, running *platform.Config) []Finding {
	out := []Finding{describeSystem(), checkStateDir(dir)}
	if _, err := os.Stat(string(dir)); err != nil { // skip the checks that need the directory
		return append(out, checkTunnel(platform.Config{}), checkTerminals(), checkScreens(ctx), checkMTU())
	}

	cfg, err := platform.ReadConfig(dir.Config())
	out = append(out, checkSpace(dir), checkStateFiles(dir))
	if err != nil {
		out = append(out, errorFinding("options", err))
	} else {
		out = append(out, okFinding("options", "%s", describeOptions(dir)))
	}
	out = append(out, checkService(ctx, dir)...)

	if running != nil {
		cfg = *running
	}
	cfg = cfg.Settled() // puts the addresses into canonical form
	out = append(out, checkTunnel(cfg), checkTerminals(), checkScreens(ctx), checkMTU())

	// The ports can be tested only while no node holds them.
	if running == nil && err == nil {
		out = append(out, checkPorts(cfg))
		via, _ := statedir.At(dir).Proxy(cfg.Proxy) // checkStateFiles reports damaged files
		m, _ := statedir.At(dir).Member()
		out = append(out, Proxy(ctx, via, m.Controllers)...)
	}

	out = append(out, checkDNS(ctx, dir, cfg))
	const checkHostMounts = false
	return append(out, Programs(dir, checkHostMounts)...)
}

func describeSystem() Finding {
	name := platform.SystemName()
	if name == "" {
		name = runtime.GOOS
	}
	if k := platform.Kernel(); k != "" {
		name += ", kernel " + k
	}
	return okFinding("system", "%s, %s", name, runtime.GOARCH)
}

func checkStateDir(dir platform.Dir) Finding {
	if _, err := os.Stat(string(dir)); err == nil && !platform.Owns(string(dir)) {
		return okFinding("folder", "%s belongs to another user; run doctor as that user to check it", dir)
	}
	if err := dir.Check(); err != nil {
		return errorFinding("folder", err)
	}
	return okFinding("folder", "%s belongs to you, has %s and is writable", dir, platform.Access(string(dir)))
}

// minFreeSpace is the number of free bytes below which a node may soon be unable to write.
const minFreeSpace = 64_000_000

func checkSpace(dir platform.Dir) Finding {
	free, inodes, err := platform.Space(dir)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		return okFinding("space", "not known on this system")
	case err != nil:
		return errorFinding("space", err)
	}
	return spaceFinding(dir, free, inodes)
}

func spaceFinding(dir platform.Dir, free, inodes uint64) Finding {
	switch {
	case free < minFreeSpace:
		return problemFinding("space", "free some space", "%d MB are free where %s is; a node needs %d", free/1_000_000, dir, minFreeSpace/1_000_000)
	case inodes == 0:
		return problemFinding("space", "remove some files", "no more files can be created where %s is", dir)
	}
	return okFinding("space", "%.1f GB are free", float64(free)/1e9)
}

// checkStateFiles reads every state file, so that damage is found before it matters. Each file has
// a previous generation beside it, which ReadFile falls back on.
func checkStateFiles(dir platform.Dir) Finding {
	if !platform.Owns(string(dir)) {
		return okFinding("files", "not checked: only their owner can read them")
	}

	readable := 0
	var recovered []string
	for _, path := range statedir.At(dir).Files() {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			if _, err := os.Stat(path + platform.PreviousSuffix); err != nil {
				continue // neither generation exists
			}
		} else if err := platform.Exposed(path); err != nil { // other users can read it
			return errorFinding("files", err)
		}

		_, usedPrevious, err := platform.ReadFile(path)
		switch {
		case err != nil:
			return errorFinding("files", err)
		case usedPrevious:
			recovered = append(recovered, path)
		}
		readable++
	}

	switch {
	case len(recovered) > 0:
		return problemFinding("files", "check the disk with "+diskCheckTool+"; the node rewrites the file with the next change",
			"%s was damaged; the generation before is in use", strings.Join(recovered, ", "))
	case readable == 0:
		return problemFinding("files", platform.JoinHint, "this machine is not in a mesh")
	}

	f := okFinding("files", "%d state files, all checksums match", readable)
	if _, err := os.Stat(dir.Recovery()); err == nil {
		f.Detail += "; " + dir.Recovery() + " is still here"
		f.Hint = "move the recovery key off this machine"
	}
	return f
}

func describeOptions(dir platform.Dir) string {
	if _, err := os.Stat(dir.Config()); err != nil {
		return "no warren.yaml: defaults, or the flags of up"
	}
	return dir.Config() + " reads well"
}

// checkTunnel predicts whether the tunnel would run in the kernel or in userspace. It is meant for
// when no node is running, since a running node knows.
func checkTunnel(cfg platform.Config) Finding {
	switch {
	case cfg.Loopback:
		return okFinding("tunnel", "in userspace, because of --loopback")
	case cfg.Tun == "userspace":
		return okFinding("tunnel", "in userspace, because of --tun userspace")
	case cfg.Tun != "kernel" && !platform.MayTun():
		return okFinding("tunnel", "in userspace: "+userspaceReason)
	}

	switch err := engine.TryDevice(); {
	case err == nil:
		return okFinding("tunnel", "through the kernel, with IPv6")
	case cfg.Tun == "kernel":
		return problemFinding("tunnel", "fix that, or use --tun auto", "--tun kernel does not work here: %v", err)
	default:
		return Userspace(err)
	}
}

// Userspace returns the finding for a tunnel that runs in userspace for a reason that the user may
// want to fix.
func Userspace(cause error) Finding {
	f := okFinding("tunnel", "the tunnel runs in userspace: %v; sessions work, but other programs on this machine cannot use the mesh's addresses", cause)
	f.Hint = "mend that and restart the node if they should; else set tun: userspace, and this is not said again"
	return f
}

// minMTU fits the minimum MTU of IPv6 (RFC 8200 section 5), which the overlay must carry, plus 80
// bytes for WireGuard over UDP over IPv6.
const minMTU = 1280 + 80

func checkMTU() Finding {
	list, err := net.Interfaces()
	if err != nil {
		return errorFinding("mtu", fmt.Errorf("list interfaces: %w", err))
	}

	var seen []string
	for _, i := range list {
		if i.Flags&net.FlagUp == 0 || i.Flags&(net.FlagLoopback|net.FlagPointToPoint) != 0 {
			continue
		}
		if i.MTU < minMTU {
			return problemFinding("mtu", fmt.Sprintf(setMTUCommand+", or more", i.Name, minMTU),
				"%s takes packets of %d bytes; the tunnel needs %d", i.Name, i.MTU, minMTU)
		}
		seen = append(seen, fmt.Sprintf("%s %d", i.Name, i.MTU))
	}

	const maxListed = 4
	switch {
	case len(seen) == 0:
		return okFinding("mtu", "only loopback is up")
	case len(seen) > maxListed:
		seen = append(seen[:maxListed], fmt.Sprintf("and %d more", len(seen)-maxListed))
	}
	return okFinding("mtu", "%s: large enough for the tunnel's %d", strings.Join(seen, ", "), minMTU)
}

// checkPorts tests whether the ports that warren up would use are free. No node may be running.
func checkPorts(cfg platform.Config) Finding {
	list, err := cfg.Ports()
	if err != nil {
		return errorFinding("ports", err)
	}

	for _, p := range list {
		if err := p.Try(); err != nil {
			if platform.AddrInUse(err) {
				return problemFinding("ports", fmt.Sprintf(portOwnerCommand+" names it; or another listen: :PORT", p.Number), "%s is in use by another program", p)
			}
			return problemFinding("ports", otherPortHint, "%s cannot be used: %v", p, errors.Unwrap(err))
		}
	}
	return okFinding("ports", "%s: free", portList(list))
}

func portList(list []platform.Port) string {
	words := make([]string, len(list))
	for i, p := range list {
		words[i] = p.String()
	}
	return strings.Join(words, ", ")
}

// checkDNS checks that this machine's public names resolve, and that the controllers' names do if
// finding a controller depends on DNS.
func checkDNS(ctx context.Context, dir platform.Dir, cfg platform.Config) Finding {
	for _, p := range cfg.Public {
		host, _, _ := net.SplitHostPort(p)
		if net.ParseIP(host) != nil {
			continue
		}
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return problemFinding("dns", "correct the name, or use the address in --public", "%s, this machine's own public name, cannot be looked up", host)
		}
	}

	m, err := statedir.At(dir).Member()
	if err != nil {
		return okFinding("dns", "nothing of the node itself needs it")
	}
	if via, _ := statedir.At(dir).Proxy(cfg.Proxy); via != nil {
		return okFinding("dns", "not needed: the proxy looks controllers up")
	}

	var named []string
	for _, c := range m.Controllers {
		host, _, _ := net.SplitHostPort(c.Address)
		if net.ParseIP(host) != nil {
			return okFinding("dns", "not needed: controllers are known by address")
		}
		named = append(named, host)
	}

	for _, host := range named {
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return problemFinding("dns", "fix DNS; the node reconnects through addresses it knows, but other machines cannot join",
				"the invite named the controller %s, which cannot be looked up", host)
		}
	}
	return okFinding("dns", "nothing of the node itself needs it")
}
