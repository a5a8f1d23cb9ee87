package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"warren/fleet/update"
)

// maxDownload is the most that a package for devices may weigh, in bytes.
func maxDownload(file string) int64 {
	if filepath.Ext(file) == ".deb" {
		return 28e6
	}
	return 30e6
}

// leftOut are the files of the programs that the small build fetches.
func leftOut(arch string) []string {
	return []string{
		"feature/monitoring/program/built/" + arch + "/telemetry.zst",
		"feature/agentless/polling/built/" + arch + "/poller.zst",
	}
}

// makeDeviceFolder puts the small packages into a folder beside that of the full ones, together
// with the programs that they leave out.
func (r release) makeDeviceFolder() error {
	r.small = true
	r.from = r.device
	r.to = filepath.Clean(r.to) + "-device"
	if err := emptyFolder(r.to); err != nil {
		return err
	}
	for _, arch := range arches() {
		r.arch = arch
		if err := r.copyPrograms(leftOut(arch)); err != nil {
			return err
		}
		if err := r.make(); err != nil {
			return fmt.Errorf("%s: %w", arch, err)
		}
	}
	if err := checkDownloads(r.to, update.SmallName); err != nil {
		return err
	}
	return sums(r.to)
}

// copyPrograms refuses a binary that would not accept the programs.
func (r release) copyPrograms(files []string) error {
	path := filepath.Join(r.from, r.arch, "warren")
	binary, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for _, file := range files {
		program, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if !bytes.Contains(binary, fmt.Appendf(nil, "%x:%d", sha256.Sum256(program), len(program))) {
			return fmt.Errorf("%s does not carry the hash of %s; try: make dist", path, file)
		}
		if err := write(filepath.Join(r.to, r.name()+"."+filepath.Base(file)), program); err != nil {
			return err
		}
	}
	return nil
}

// checkDownloads holds the files whose names begin with prefix to maxDownload.
func checkDownloads(dir, prefix string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		info, err := file.Info()
		if err != nil {
			return err
		}
		limit := maxDownload(file.Name())
		if strings.HasPrefix(file.Name(), prefix) && info.Size() > limit {
			return fmt.Errorf("%s has %.1f MB, more than %d; look for what has made the program grow", file.Name(), float64(info.Size())/1e6, limit/1e6)
		}
	}
	return nil
}

// smallFile is the name of a small deb or rpm, which follows that of the full one.
func (r release) smallFile(format string) string {
	if format == "deb" {
		return update.SmallName + "_" + r.version + "-1_" + r.arch + ".deb"
	}
	arch := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[r.arch]
	return update.SmallName + "-" + r.version + "-1." + arch + ".rpm"
}
