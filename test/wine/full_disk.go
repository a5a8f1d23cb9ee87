//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// volumeSize is the size of the volume that fullDisk gives the state folder.
const volumeSize = 32 << 20

// fullDisk moves desk's state folder to a small volume, fills that, and makes room again.
// Only the scenario's mount namespace has the volume.
func (o *office) fullDisk(ctx context.Context) error {
	state := drive(stateFolder)
	err := o.swapVolume(ctx, func() error {
		return syscall.Mount("tmpfs", state, "tmpfs", 0, fmt.Sprint("size=", volumeSize))
	})
	if err != nil {
		return err
	}
	before := service()
	if err := o.worksOnAFullDisk(ctx); err != nil {
		return err
	}
	if service() != before {
		return errors.New("the service did not stay up")
	}
	if err := o.kill(ctx); err != nil {
		return fmt.Errorf("starting on a full disk: %w", err)
	}
	before = service()
	if err := o.worksOnAFullDisk(ctx); err != nil {
		return fmt.Errorf("started on a full disk: %w", err)
	}

	if err := os.Remove(ballast()); err != nil {
		return err
	}
	if err := o.warnsOfItsDisk(ctx, false); err != nil {
		return err
	}
	if err := insist(ctx, func() error { return o.leavesMark(ctx) }); err != nil {
		return fmt.Errorf("with room again: %w", err)
	}
	if service() != before {
		return errors.New("the service did not recover by itself")
	}
	// This also shows that the node starts from what it has written meanwhile.
	return o.swapVolume(ctx, func() error { return syscall.Unmount(state, syscall.MNT_DETACH) })
}

// swapVolume stops the service, and carries its files over a change of what is mounted.
func (o *office) swapVolume(ctx context.Context, change func() error) error {
	if _, err := o.windows(ctx, "net", "stop", "warren"); err != nil {
		return err
	}
	err := until(ctx, "the service has ended", func() error {
		if service() != 0 {
			return errors.New("it runs")
		}
		return nil
	})
	if err != nil {
		return err
	}
	state := drive(stateFolder)
	kept := o.path("carried")
	for _, do := range []*exec.Cmd{
		exec.CommandContext(ctx, "cp", "-aT", state, kept),
		exec.CommandContext(ctx, "find", state, "-mindepth", "1", "-delete"),
	} {
		if _, err := o.output(do); err != nil {
			return err
		}
	}
	if err := change(); err != nil {
		return fmt.Errorf("change the volume of %s: %w", state, err)
	}
	if _, err := o.output(exec.CommandContext(ctx, "cp", "-aT", kept, state)); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(kept), o.revive(ctx, 0))
}

func ballast() string { return drive(stateFolder + `\ballast`) }

// fill takes all the room that the volume has, or has got back.
func fill() error {
	f, err := os.OpenFile(ballast(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, volumeSize+1)); !errors.Is(err, syscall.ENOSPC) {
		return errors.Join(errors.New("the volume does not get full"), err)
	}
	return nil
}

func (o *office) worksOnAFullDisk(ctx context.Context) error {
	if err := fill(); err != nil {
		return err
	}
	if err := o.warnsOfItsDisk(ctx, true); err != nil {
		return err
	}
	// The ledger's last block may have room for a few more jobs.
	err := until(ctx, "a job is refused with the reason", func() error {
		if err := fill(); err != nil {
			return err
		}
		err := o.leavesMark(ctx)
		switch {
		case err == nil:
			return errors.New("it ran")
		case !strings.Contains(err.Error(), "not started: the machine's disk is full"):
			return err
		case text(drive(mark)) != "":
			return fmt.Errorf("it ran, although: %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return errors.Join(o.command(ctx), o.terminal(ctx))
}

// mark is the file that the job of leavesMark writes, on the volume that has room.
const mark = "job-ran.txt"

// leavesMark runs a job once. hq would repeat a refusal for minutes, since it ends as "unavailable".
func (o *office) leavesMark(ctx context.Context) error {
	_ = os.Remove(drive(mark))
	_, err := o.output(o.verb(ctx, "run", "desk", "--user", o.user, "--yes", "--", "cmd", "/c", `echo ran>C:\`+mark))
	if err == nil && text(drive(mark)) != "ran" {
		return errors.New("the job left no mark")
	}
	return err
}

// warnsOfItsDisk waits until warren status on desk does so, or does not.
func (o *office) warnsOfItsDisk(ctx context.Context, want bool) error {
	return until(ctx, "the status tells how the disk is", func() error {
		out, err := o.windows(ctx, `C:\`+programFile, "status")
		warns := strings.Contains(out, `cannot write to state folder C:\`+stateFolder)
		if err == nil && (warns != want || strings.Contains(out, "free some space") != want) {
			return fmt.Errorf("it is %q", out)
		}
		return err
	})
}
