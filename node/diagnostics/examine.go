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

// Finding is the answer of one check.
type Finding struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
	// Hint is what to do; empty where there is nothing.
	Hint string `json:"hint"`
}

func good(check, format string, args ...any) Finding {
	return Finding{Check: check, OK: true, Detail: fmt.Sprintf(format, args...)}
}

func wrong(check, hint, format string, args ...any) Finding {
	return Finding{Check: check, Detail: fmt.Sprintf(format, args...), Hint: hint}
}

// failure is an error as a finding.
func failure(check string, err error) Finding {
	f := fault.Of(err)
	return Finding{Check: check, Detail: f.Message, Hint: f.Hint}
}

// Examine looks at machine and state folder. running are the options of the
// node that has the folder, and its ports; nil where none runs.
func Examine(ctx context.Context, dir platform.Dir, running *platform.Config) []Finding {
	out := []Finding{system(), folder(dir)}
	if _, err := os.Stat(string(dir)); err != nil {
		return append(out, tunnel(platform.Config{}), terminals(), screens(ctx), mtu())
	}
	up, err := platform.ReadConfig(dir.Config())
	out = append(out, space(dir), files(dir))
	if err != nil {
		out = append(out, failure("options", err))
	} else {
		out = append(out, good("options", "%s", options(dir)))
	}
	out = append(out, installed(ctx, dir)...)
	if running != nil {
		up = *running
	}
	up = up.Settled()
	out = append(out, tunnel(up), terminals(), screens(ctx), mtu())
	if running == nil && err == nil {
		out = append(out, ports(up))
		via, _ := statedir.At(dir).Proxy(up.Proxy) // files tells of damage
		m, _ := statedir.At(dir).Member()
		out = append(out, Proxy(ctx, via, m.Controllers)...)
	}
	out = append(out, names(ctx, dir, up))
	return append(out, Programs(dir, false)...)
}

func system() Finding {
	name := platform.SystemName()
	if name == "" {
		name = runtime.GOOS
	}
	if k := platform.Kernel(); k != "" {
		name += ", kernel " + k
	}
	return good("system", "%s, %s", name, runtime.GOARCH)
}

func folder(dir platform.Dir) Finding {
	if _, err := os.Stat(string(dir)); err == nil && !platform.Owns(string(dir)) {
		return good("folder", "%s belongs to another user; run doctor as that user to check it", dir)
	}
	if err := dir.Check(); err != nil {
		return failure("folder", err)
	}
	return good("folder", "%s belongs to you, has %s and is writable", dir, platform.Access(string(dir)))
}

// enough is the space below which a node may soon be unable to write.
const enough = 64_000_000

func space(dir platform.Dir) Finding {
	free, inodes, err := platform.Space(dir)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		return good("space", "not known on this system")
	case err != nil:
		return failure("space", err)
	}
	return judgeSpace(dir, free, inodes)
}

func judgeSpace(dir platform.Dir, free, inodes uint64) Finding {
	switch {
	case free < enough:
		return wrong("space", "free some space", "%d MB are free where %s is; a node needs %d", free/1_000_000, dir, enough/1_000_000)
	case inodes == 0:
		return wrong("space", "remove some files", "no more files can be created where %s is", dir)
	}
	return good("space", "%.1f GB are free", float64(free)/1e9)
}

// files reads every state file, so that damage is found before it matters.
func files(dir platform.Dir) Finding {
	if !platform.Owns(string(dir)) {
		return good("files", "not checked: only their owner can read them")
	}
	whole := 0
	recovered := []string(nil)
	for _, path := range statedir.At(dir).Files() {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			if _, err := os.Stat(path + platform.PreviousSuffix); err != nil {
				continue
			}
		} else if err := platform.Exposed(path); err != nil {
			return failure("files", err)
		}
		_, older, err := platform.ReadFile(path)
		switch {
		case err != nil:
			return failure("files", err)
		case older:
			recovered = append(recovered, path)
		}
		whole++
	}
	switch {
	case len(recovered) > 0:
		return wrong("files", "check the disk with "+diskCheck+"; the node rewrites the file with the next change",
			"%s was damaged; the generation before is in use", strings.Join(recovered, ", "))
	case whole == 0:
		return wrong("files", platform.JoinHint, "this machine is not in a mesh")
	}
	f := good("files", "%d state files, all checksums match", whole)
	if _, err := os.Stat(dir.Recovery()); err == nil {
		f.Detail += "; " + dir.Recovery() + " is still here"
		f.Hint = "move the recovery key off this machine"
	}
	return f
}

func options(dir platform.Dir) string {
	if _, err := os.Stat(dir.Config()); err != nil {
		return "no warren.yaml: defaults, or the flags of up"
	}
	return dir.Config() + " reads well"
}

// tunnel is for where no node runs, which would know.
func tunnel(up platform.Config) Finding {
	switch {
	case up.Loopback:
		return good("tunnel", "in userspace, because of --loopback")
	case up.Tun == "userspace":
		return good("tunnel", "in userspace, because of --tun userspace")
	case up.Tun != "kernel" && !platform.MayTun():
		return good("tunnel", "in userspace: "+noInterface)
	}
	switch err := engine.TryDevice(); {
	case err == nil:
		return good("tunnel", "through the kernel, with IPv6")
	case up.Tun == "kernel":
		return wrong("tunnel", "fix that, or use --tun auto", "--tun kernel does not work here: %v", err)
	default:
		return Userspace(err)
	}
}

// Userspace is the finding where the tunnel runs in userspace for a reason that
// somebody may want to mend.
func Userspace(why error) Finding {
	f := good("tunnel", "the tunnel runs in userspace: %v; sessions work, but other programs on this machine cannot use the mesh's addresses", why)
	f.Hint = "mend that and restart the node if they should; else set tun: userspace, and this is not said again"
	return f
}

// leastMTU carries the least packet of IPv6, which the overlay must take, in
// WireGuard over UDP over IPv6 (RFC 8200 section 5; 80 bytes around it).
const leastMTU = 1280 + 80

func mtu() Finding {
	list, err := net.Interfaces()
	if err != nil {
		return failure("mtu", fmt.Errorf("list interfaces: %w", err))
	}
	var seen []string
	for _, i := range list {
		if i.Flags&net.FlagUp == 0 || i.Flags&(net.FlagLoopback|net.FlagPointToPoint) != 0 {
			continue
		}
		if i.MTU < leastMTU {
			return wrong("mtu", fmt.Sprintf(setMTU+", or more", i.Name, leastMTU),
				"%s takes packets of %d bytes; the tunnel needs %d", i.Name, i.MTU, leastMTU)
		}
		seen = append(seen, fmt.Sprintf("%s %d", i.Name, i.MTU))
	}
	const most = 4
	switch {
	case len(seen) == 0:
		return good("mtu", "only loopback is up")
	case len(seen) > most:
		seen = append(seen[:most], fmt.Sprintf("and %d more", len(seen)-most))
	}
	return good("mtu", "%s: large enough for the tunnel's %d", strings.Join(seen, ", "), leastMTU)
}

// ports tries the ports that up would take, while no node has them.
func ports(up platform.Config) Finding {
	list, err := up.Ports()
	if err != nil {
		return failure("ports", err)
	}
	for _, p := range list {
		if err := p.Try(); err != nil {
			if platform.AddrInUse(err) {
				return wrong("ports", fmt.Sprintf(portUser+" names it; or another listen: :PORT", p.Number), "%s is in use by another program", p)
			}
			return wrong("ports", otherPort, "%s cannot be used: %v", p, errors.Unwrap(err))
		}
	}
	return good("ports", "%s: free", portList(list))
}

func portList(list []platform.Port) string {
	words := make([]string, len(list))
	for i, p := range list {
		words[i] = p.String()
	}
	return strings.Join(words, ", ")
}

// names looks whether finding a controller depends on DNS.
func names(ctx context.Context, dir platform.Dir, up platform.Config) Finding {
	for _, p := range up.Public {
		host, _, _ := net.SplitHostPort(p)
		if net.ParseIP(host) != nil {
			continue
		}
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return wrong("dns", "correct the name, or use the address in --public", "%s, this machine's own public name, cannot be looked up", host)
		}
	}
	m, err := statedir.At(dir).Member()
	if err != nil {
		return good("dns", "nothing of the node itself needs it")
	}
	if via, _ := statedir.At(dir).Proxy(up.Proxy); via != nil {
		return good("dns", "not needed: the proxy looks controllers up")
	}
	var named []string
	for _, c := range m.Controllers {
		host, _, _ := net.SplitHostPort(c.Address)
		if net.ParseIP(host) != nil {
			return good("dns", "not needed: controllers are known by address")
		}
		named = append(named, host)
	}
	for _, host := range named {
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return wrong("dns", "fix DNS; the node reconnects through addresses it knows, but other machines cannot join",
				"the invite named the controller %s, which cannot be looked up", host)
		}
	}
	return good("dns", "nothing of the node itself needs it")
}
