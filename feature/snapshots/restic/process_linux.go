package restic

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"warren/internal/executable"
)

// Command is like exec.CommandContext, but does not let the process outlive its caller. The process
// is killed when this node dies, and its whole process group is killed when ctx ends.
func Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// InheritFiles passes files to a command under the same descriptor numbers that they have in this
// process, so that paths below /proc/self/fd mean the same in both processes.
func InheritFiles(cmd *exec.Cmd, files ...*os.File) {
	// firstExtra is the descriptor of cmd.ExtraFiles[0].
	const firstExtra = 3
	for _, file := range files {
		index := int(file.Fd()) - firstExtra
		for len(cmd.ExtraFiles) <= index {
			cmd.ExtraFiles = append(cmd.ExtraFiles, nil)
		}
		cmd.ExtraFiles[index] = file
	}
}

// startProgram starts restic from its file, or from a copy in memory if that file is mounted noexec.
func startProgram(cmd *exec.Cmd) error {
	if !executable.Noexec(cmd.Path) {
		return cmd.Start()
	}

	onDisk, err := os.Open(cmd.Path)
	if err != nil {
		return err
	}
	defer onDisk.Close()

	inMemory, err := executable.Create("warren-restic", filepath.Dir(cmd.Path), onDisk)
	if err != nil {
		return err
	}
	defer inMemory.Close()

	cmd.Path = fmt.Sprint("/proc/self/fd/", inMemory.Fd())
	InheritFiles(cmd, inMemory)
	return cmd.Start()
}

// lowerPriority sets the process group of a started Command to nice 10.
func lowerPriority(cmd *exec.Cmd) {
	const nice = 10
	_ = syscall.Setpriority(syscall.PRIO_PGRP, cmd.Process.Pid, nice) // it may have ended already
}
