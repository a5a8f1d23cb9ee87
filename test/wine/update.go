//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"warren/fleet/update"
	"warren/fleet/update/updatetest"
	"warren/scripts/msi"
)

// broken is the version of testdata/broken.
const broken = "v0.2.0"

// buildBroken leaves that program where installer leaves the others.
func buildBroken(ctx context.Context, dir string) error {
	return show(ctx, script, "go", "build", "-ldflags", "-s -w -X main.version="+broken, "-o", filepath.Join(dir, broken+".exe"), "./test/wine/testdata/broken")
}

// update leaves the newer program in the older installation, for the steps that follow to
// upgrade and uninstall.
func (o *office) update(ctx context.Context) error {
	for _, part := range []func(context.Context) error{o.updateCrashes, o.updateLosesPower, o.updateLosesWatcher, o.updateWorks, o.repairKeepsUpdate, o.olderInstallerIsRefused} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (o *office) updateCrashes(ctx context.Context) error {
	job, err := o.rollOut(ctx, broken)
	if err != nil {
		return err
	}
	if err := o.ends(ctx, job, "failed", "rolled back to "+older+": warren 0.2.0 crashed 3 times", older); err != nil {
		return err
	}
	return until(ctx, "the result has the broken version's log", func() error {
		out, err := o.hq(ctx, "job", "logs", job, "desk")
		if err == nil && !strings.Contains(out, "the broken version has started") {
			return fmt.Errorf("it has %q", out)
		}
		return err
	})
}

func (o *office) updateLosesPower(ctx context.Context) error {
	return o.interruptUpdate(ctx, func() error { return o.reboot(ctx) })
}

// updateLosesWatcher leaves it to the job to start the watcher again, which has to kill the node.
func (o *office) updateLosesWatcher(ctx context.Context) error {
	return o.interruptUpdate(ctx, func() error {
		pid := process(".watcher\x00watch-update")
		if pid == 0 {
			return errors.New("the watcher has no process")
		}
		return syscall.Kill(pid, syscall.SIGKILL)
	})
}

// interruptUpdate calls interrupt during the probation of a program that hangs.
func (o *office) interruptUpdate(ctx context.Context, interrupt func() error) error {
	if err := os.WriteFile(drive("hang"), nil, 0o600); err != nil {
		return err
	}
	starts := func() int {
		return strings.Count(text(drive(stateFolder+`\logs\warren.log`)), "the broken version has started")
	}
	before := starts()
	job, err := o.rollOut(ctx, broken)
	if err != nil {
		return err
	}
	err = until(ctx, "the broken version is on probation", func() error {
		if starts() == before {
			return errors.New("it has not started")
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := interrupt(); err != nil {
		return err
	}
	return o.ends(ctx, job, "failed", "was still on probation when the machine restarted", older)
}

func (o *office) updateWorks(ctx context.Context) error {
	job, err := o.rollOut(ctx, newer)
	if err != nil {
		return err
	}
	if err := o.ends(ctx, job, "done", "", newer); err != nil {
		return err
	}
	// hq has its turn, but is no service.
	return o.result(ctx, job, "hq", "denied", "systemd service")
}

func (o *office) repairKeepsUpdate(ctx context.Context) error {
	if _, err := o.msiexec(ctx, "/i "+older+".msi REINSTALL=ALL REINSTALLMODE=omus", 0); err != nil {
		return err
	}
	return o.runs(ctx, newer)
}

// olderInstallerIsRefused tries one that would replace the installed package, but is older
// than the updated program.
func (o *office) olderInstallerIsRefused(ctx context.Context) error {
	p := msi.Package{Described: older, When: time.Now(), Program: []byte(text(o.path(broken + ".exe"))), Licence: []byte("-"), Notices: []byte("-")}
	if _, err := p.Build(ctx, o.path("between.msi")); err != nil {
		return err
	}
	log, err := o.msiexec(ctx, "/i between.msi", failure)
	if err != nil {
		return err
	}
	if !strings.Contains(log, "warren: this machine has been updated to a newer warren") {
		return fmt.Errorf("the log does not say why:\n%s", log)
	}
	return o.runs(ctx, newer)
}

// runs is present for a program that is not the installer's.
func (o *office) runs(ctx context.Context, version string) error {
	updated := *o
	updated.version = version
	return updated.present(ctx)
}

// rollOut returns the job of an update for both machines, with a package for each.
func (o *office) rollOut(ctx context.Context, described string) (string, error) {
	program, err := os.ReadFile(o.path(described + ".exe"))
	if err != nil {
		return "", err
	}
	version := update.PackageForm(described)
	zip := o.path("update.zip")
	tarball := o.path("update.tar.gz")
	err = errors.Join(
		os.WriteFile(zip, updatetest.Zip(version, string(program)), 0o600),
		os.WriteFile(tarball, updatetest.Tarball(version, updatetest.ELF), 0o600))
	if err != nil {
		return "", err
	}
	var job struct{ ID string }
	err = o.ask(ctx, &job, "update", "desk", "hq", "--user", o.user, "--when-online", "--pause", "0s", "--yes", "--", zip, tarball, o.path(older+".msi"))
	return job.ID, err
}

// result waits for that of a machine, and checks it.
func (o *office) result(ctx context.Context, job, device, state, reason string) error {
	type result struct{ Device, State, Reason, Stderr string }
	var got result
	err := until(ctx, "the update is over", func() error {
		var shown struct{ Results []result }
		if err := o.ask(ctx, &shown, "job", "show", job); err != nil {
			return err
		}
		for _, r := range shown.Results {
			if r.Device == device && slices.Contains([]string{"done", "failed", "denied"}, r.State) {
				got = r
				return nil
			}
		}
		return fmt.Errorf("the results are %v", shown.Results)
	})
	if err != nil {
		return err
	}
	if got.State != state || !strings.Contains(got.Reason+got.Stderr, reason) {
		return fmt.Errorf("the result is %v, want %s: %s", got, state, reason)
	}
	return nil
}

// ends checks desk's result, and what the machine is left with.
func (o *office) ends(ctx context.Context, job, state, reason, version string) error {
	if err := o.result(ctx, job, "desk", state, reason); err != nil {
		return err
	}
	// A replaced program stays if it was still running, as the job's own process does.
	beside, _ := filepath.Glob(drive(`Program Files\warren\*warren.exe.*`))
	if slices.ContainsFunc(beside, func(name string) bool { return !strings.HasSuffix(name, ".old") }) {
		return fmt.Errorf("%v are left", beside)
	}
	err := until(ctx, "the watcher's service is gone", func() error {
		if out, err := o.windows(ctx, "reg", "query", services); err != nil || strings.Contains(out, `\warren-update`) {
			return errors.Join(errors.New("it is registered"), err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return o.runs(ctx, version)
}
