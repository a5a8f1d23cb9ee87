package inventory

import (
	"context"
	"errors"
	"io/fs"
	"os/exec"
	"time"
)

// startAtLowPriority and the other functions in this file are stubs, which let the readers for
// Linux compile on Windows.
func startAtLowPriority(*exec.Cmd) error { return errors.ErrUnsupported }

func runAs(*exec.Cmd, uint32, uint32) {}

func waitForFolderLock(context.Context, string) (unlock func()) { return func() {} }

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }

func diskSpace(string) (size, free uint64) { return 0, 0 }
