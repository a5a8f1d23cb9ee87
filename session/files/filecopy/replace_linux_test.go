package filecopy

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRefusalsChangeNothing(t *testing.T) {
	for line, cause := range map[string]Cause{
		"current.conf app.conf":    Invalid, // a link over what it points to
		"chain app.conf":           Invalid,
		"chain current.conf":       Invalid,
		"deep d/f":                 Invalid, // there it would be a dead link
		"other/app.conf .":         Invalid, // only there would it point to itself
		"other/absolute d/f":       Invalid,
		"farm/. d":                 Invalid,
		"app.conf app.conf":        Invalid, // the same file
		"app.conf .":               Invalid,
		"app.conf hard":            Invalid,
		"app.conf chain":           Invalid,
		"empty empty":              Invalid,
		"current.conf .":           Invalid,
		"-H current.conf app.conf": Invalid,
		"d .":                      Invalid,
		"over/lib rootfs/":         InTheWay, // a folder over a link
		"over/. rootfs":            InTheWay,
		"d dead":                   InTheWay,
		"d current.conf":           InTheWay,
		"other/lib rootfs":         InTheWay, // a file over a link to something else
		"app.conf to-pipe":         InTheWay,
	} {
		t.Run(line, func(t *testing.T) {
			onEachRoute(t, func(t *testing.T, r route) {
				here, err := os.Getwd()
				create(t, "app.conf", "current.conf->app.conf", "chain->current.conf", "d/f", "deep->d/f", "farm/f->../d/f", "dead->none", "to-pipe->pipe",
					"other/app.conf->./app.conf", "other/absolute->"+here+"/d/f", "other/lib", "over/lib/new", "rootfs/usr/lib/old", "rootfs/lib->usr/lib")
				check(t, err, os.Chmod("app.conf", 0o755|fs.ModeSetuid), os.Link("app.conf", "hard"), os.WriteFile("empty", nil, 0o644), syscall.Mkfifo("pipe", 0o600))
				before := snapshot(t, here)
				operands, follow := strings.CutPrefix(line, "-H ")
				source, target, _ := strings.Cut(operands, " ")
				c := recursive(source, target)
				c.Follow = follow
				r.copies(t, c, nil, cause)
				if diff := cmp.Diff(before, snapshot(t, here)); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

func TestLinksThatLoseNothingAreCopied(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src/gzip", "src/gunzip->gzip", "src/same->../shared", "src/tool->../bin/tool", "shared", "bin/tool", "out/src/gzip", "out/bin/tool", "out/src/same->../../shared")
	check(t, os.Link("out/src/gzip", "out/src/gunzip"), os.Link("out/bin/tool", "out/src/tool"), os.Symlink("loop", "src/loop"))
	for range 2 {
		upload.copies(t, recursive("src", "out"), nil)
		sameTrees(t, "src", "out/src")
	}
}

func TestExistingFoldersKeepTheirModes(t *testing.T) {
	t.Chdir(t.TempDir())
	modes := map[string]fs.FileMode{"tmp": fs.ModeSticky | 0o777, "tmp/private": 0o700, "tmp/shared": fs.ModeSetgid | 0o770, "tmp/locked": 0o555}
	create(t, "tmp/private/f", "tmp/shared/f", "tmp/locked/", "out/tmp/private/", "out/tmp/shared/", "out/tmp/locked/")
	for name, mode := range modes {
		check(t, os.Chmod("out/"+name, mode))
	}
	upload.copies(t, recursive("tmp", "out"), nil)
	for name, mode := range modes {
		if got := stat(t, "out/"+name).Mode(); got != fs.ModeDir|mode {
			t.Errorf("%s had %v, and has %v", name, mode, got)
		}
	}
	if got, want := listing(t, "out/tmp"), listing(t, "tmp"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestResumedFoldersGetTheSourcesModes(t *testing.T) {
	for _, killed := range []bool{false, true} {
		t.Chdir(t.TempDir())
		create(t, "src/locked/")
		check(t, os.WriteFile("src/locked/big", noise(4*blockSize), 0o644), os.Chmod("src/locked", 0o555), os.Chmod("src", fs.ModeSticky|0o777))
		cut := cutAfter(t, 0, blockSize, "dst/locked/"+hiddenName("big", "big"))
		_, err := upload.attempt(t, recursive("src", "dst"), func(b []byte) error {
			err := cut(b)
			if err != nil && killed { // keep what a receiver leaves that cannot clean up
				check(t, os.Link("dst/locked/"+modeFileName(), "left"))
			}
			return err
		})
		if mode := stat(t, "dst/locked").Mode().Perm(); err == nil || mode != 0o555 {
			t.Fatalf("the cut gave %v and left the mode %v", err, mode)
		}
		if killed {
			check(t, os.Chmod("dst/locked", 0o755), os.Rename("left", "dst/locked/"+modeFileName()))
		}
		upload.copies(t, recursive("src", "dst"), nil)
		sameTrees(t, "src", "dst")
		check(t, os.Chmod("src/locked", 0o755), os.Chmod("dst/locked", 0o755))
	}
}
