package inventory

import (
	"context"
	"errors"
	"io/fs"
	"os/exec"
	"time"
)

func startGently(*exec.Cmd) error { return errors.ErrUnsupported }

func runAs(*exec.Cmd, uint32, uint32) {}

func takeTurn(context.Context, string) (done func()) { return func() {} }

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }

func space(string) (size, free uint64) { return 0, 0 }
