package patch

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"warren/fleet/internal/exitcode"
	"warren/internal/disk"
)

// apt is the package manager of Debian and its derivatives.
type apt struct{ *run }

func (apt) locks() []lock {
	return []lock{
		{"/var/lib/dpkg/lock-frontend", disk.RecordLockHolder},
		{"/var/lib/dpkg/lock", disk.RecordLockHolder},
		{"/var/lib/apt/lists/lock", disk.RecordLockHolder},
		{"/var/cache/apt/archives/lock", disk.RecordLockHolder},
	}
}

func aptGet(args ...string) []string {
	argv := []string{"apt-get", "--quiet", "--yes"}
	for _, option := range []string{
		"Dpkg::Options::=--force-confdef", "Dpkg::Options::=--force-confold", "Dpkg::Use-Pty=0",
		"DPkg::Lock::Timeout=60",      // for whoever takes the lock after awaitLocks
		"APT::Cmd::Pattern-Only=true", // a name with a dot is no regular expression
		"APT::Get::AutomaticRemove=false",
	} {
		argv = append(argv, "-o", option)
	}
	return append(argv, args...)
}

func (a apt) repair(ctx context.Context) error {
	if broken, err := a.interrupted(ctx); !broken {
		return err
	}
	a.say("dpkg was interrupted earlier. Finishing that first.")
	err := a.transact(ctx, "dpkg", "--force-confdef", "--force-confold", "--configure", "--pending")
	if broken, _ := a.interrupted(ctx); broken { // what is half unpacked has to be fetched again
		_ = a.refresh(ctx) // the lists that there are may do
		err = a.downloadAnd(ctx, "--download-only", aptGet("--fix-broken", "--no-remove", "install"), nil)
	}
	if err != nil {
		return fmt.Errorf("finish what dpkg had begun: %w", err)
	}
	return nil
}

func (a apt) interrupted(ctx context.Context) (bool, error) {
	if unmerged, _ := filepath.Glob(a.path("/var/lib/dpkg/updates/[0-9]*")); len(unmerged) > 0 {
		return true, nil
	}
	states, err := a.ask(ctx, "dpkg-query", "--show", "--showformat", "${db:Status-Status}\n")
	return slices.ContainsFunc(strings.Fields(states), func(state string) bool {
		return state == "unpacked" || strings.HasPrefix(state, "half-") || strings.HasPrefix(state, "triggers-")
	}), err
}

func (a apt) refresh(ctx context.Context) error {
	if err := a.awaitLocks(ctx); err != nil {
		return err
	}
	var out strings.Builder
	// Without these, a server that is down is no error, and a new name of the suite is one.
	err := a.interruptible(ctx, io.MultiWriter(a.call.Stdout, &out), aptGet("-o", "APT::Update::Error-Mode=any", "-o", "Acquire::AllowReleaseInfoChange::Suite=true", "update"))
	a.dead = nil
	if exitcode.Of(err) == 0 {
		return err
	}
	for line := range strings.Lines(out.String()) { // "Err:2 http://deb.debian.org/debian bookworm InRelease"
		if f := strings.Fields(line); len(f) > 2 && strings.HasPrefix(f[0], "Err:") {
			suite, _, _ := strings.Cut(f[2], "/")
			if source := f[1] + " " + suite; !slices.Contains(a.dead, source) {
				a.dead = append(a.dead, source)
			}
		}
	}
	return a.unfetched(err)
}

// upgrade removes a package only to make way for one that was named.
func (a apt) upgrade(ctx context.Context, only, held []spec) error {
	pins, err := a.pin(held, nil)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(pins) }()
	pinned := func(args ...string) []string {
		options := []string{"-o", "Dir::Etc::Preferences=" + pins}
		// The machine's own pins may ask for an older version. One that a job names does not.
		if !slices.ContainsFunc(only, func(p spec) bool { return p.version != "" }) {
			options = append(options, "--allow-downgrades")
		}
		return aptGet(append(options, args...)...)
	}
	// Without Mark-Auto, a library that is upgraded by name counts as wanted for its own sake.
	all := pinned("--with-new-pkgs", "upgrade")
	some := pinned("-o", "APT::Get::Mark-Auto=true", "--only-upgrade", "install")
	if len(a.request.packages) > 0 {
		return a.commit(ctx, some, words(only, "="), func(installs, removes []spec) error { return a.removable(removes) })
	}
	// One update that cannot be fetched or installed would make apt refuse them all.
	for unobtainable := []spec(nil); ; {
		command := all
		if only != nil {
			possible, _, err := a.simulate(ctx, all, nil)
			only = slices.DeleteFunc(slices.Clone(only), func(p spec) bool { return !slices.Contains(names(possible), p.name) })
			if err != nil || len(only) == 0 {
				return err
			}
			command = slices.Concat(some, []string{"--no-remove"}, names(only))
		}
		err := a.fetch(ctx, slices.Concat(command, []string{"--download-only"})...)
		if err == nil {
			return a.transact(ctx, command...)
		}
		more := slices.DeleteFunc(a.missingArchives(ctx, command), func(p spec) bool { return slices.Contains(unobtainable, p) })
		if len(a.dead) == 0 || len(more) == 0 {
			return err
		}
		unobtainable = append(unobtainable, more...)
		if _, err := a.pin(held, unobtainable); err != nil {
			return err
		}
	}
}

// missingArchives are the versions that a command has yet to download:
//
//	'http://deb.debian.org/debian/pool/main/v/vim/vim_9.0_amd64.deb' vim_2%3a9.0_amd64.deb 1567 SHA256:5f0c
func (a apt) missingArchives(ctx context.Context, command []string) (missing []spec) {
	out, _ := a.ask(ctx, slices.Concat(command, []string{"--print-uris"})...) // the download's own error stands
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		if len(f) < 3 || !strings.HasPrefix(f[0], "'") {
			continue
		}
		if path, local := strings.CutPrefix(strings.Trim(f[0], "'"), "file:"); local { // it is used where it lies
			if _, err := os.Stat(unescaped(path)); err == nil {
				continue
			}
		}
		if parts := strings.Split(strings.TrimSuffix(f[1], ".deb"), "_"); len(parts) == 3 {
			missing = append(missing, spec{strings.TrimSuffix(parts[0]+":"+parts[2], ":all"), unescaped(parts[1])})
		}
	}
	return missing
}

func unescaped(s string) string {
	plain, _ := url.PathUnescape(s) // apt has escaped it
	return plain
}

// pin writes the machine's preferences with the held and the unobtainable versions in
// front, where they win. Unlike apt-mark hold, this leaves nothing behind if the job is killed.
func (a apt) pin(held, unobtainable []spec) (file string, err error) {
	var text []byte
	for _, p := range held {
		text = fmt.Appendf(text, "Package: %s\nPin: version %s\nPin-Priority: 32767\n\n", p.name, p.version)
	}
	for _, p := range unobtainable {
		text = fmt.Appendf(text, "Package: %s\nPin: version %s\nPin-Priority: -1\n\n", p.name, p.version)
	}
	own, _ := os.ReadFile(a.path("/etc/apt/preferences")) // most machines have none
	file = filepath.Join(a.path(journalDir), "preferences")
	return file, os.WriteFile(file, append(text, own...), 0o600)
}

func (a apt) install(ctx context.Context, packages []spec) error {
	return a.commit(ctx, aptGet("--allow-downgrades", "install"), words(packages, "="), func(installs, removes []spec) error {
		for _, p := range packages {
			if !slices.Contains(names(installs), p.name) {
				return fmt.Errorf("apt has no package of its own that is named %s: use the name that apt-cache policy shows", p.name)
			}
		}
		return a.removable(removes)
	})
}

func (a apt) remove(ctx context.Context, packages []spec) error { return a.revert(ctx, nil, packages) }

func (a apt) revert(ctx context.Context, earlier, added []spec) error {
	var args []string
	var gone []spec
	for _, p := range earlier {
		name, _, _ := strings.Cut(p.name, ":")
		offered, _ := a.ask(ctx, "apt-cache", "madison", p.name)
		cached, _ := filepath.Glob(a.path("/var/cache/apt/archives/" + name + "_" + strings.ReplaceAll(p.version, ":", "%3a") + "_*.deb"))
		switch {
		case slices.Contains(strings.Fields(offered), p.version):
			args = append(args, p.String())
		case len(cached) == 1:
			args = append(args, cached[0])
		default:
			gone = append(gone, p)
		}
	}
	if ctx.Err() != nil {
		return errStopped
	}
	if len(gone) > 0 {
		return unavailable(gone...)
	}
	for _, p := range added {
		args = append(args, p.name+"-")
	}
	// A package that comes back must not count as one that nothing needs.
	returns := slices.ContainsFunc(earlier, func(p spec) bool { return a.before[p.name] == "" })
	return a.commit(ctx, aptGet("-o", fmt.Sprint("APT::Get::Mark-Auto=", !returns), "--allow-downgrades", "install"), args, func(_, removes []spec) error {
		if others := slices.DeleteFunc(names(removes), func(name string) bool { return slices.Contains(names(added), name) }); len(others) > 0 {
			return fmt.Errorf("this would also remove %s: remove those too with warren software remove, if they may go", list(others))
		}
		return nil
	})
}

// commit runs a command if what it would do is accepted.
func (a apt) commit(ctx context.Context, command, args []string, accept func(installs, removes []spec) error) error {
	installs, removes, err := a.simulate(ctx, command, args)
	if err == nil {
		err = accept(installs, removes)
	}
	if err != nil {
		return err
	}
	return a.downloadAnd(ctx, "--download-only", command, args)
}

func (a apt) simulate(ctx context.Context, command, args []string) (installs, removes []spec, err error) {
	out, err := a.try(ctx, slices.Concat(command, []string{"--simulate"}, args)...)
	for line := range strings.Lines(out) {
		switch f := strings.Fields(line); {
		case len(f) > 1 && f[0] == "Inst":
			installs = append(installs, spec{name: f[1]})
		case len(f) > 1 && (f[0] == "Remv" || f[0] == "Purg"):
			removes = append(removes, spec{name: f[1]})
		}
	}
	return installs, removes, err
}
