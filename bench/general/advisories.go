package main

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/fakefeed"
)

// This file generates advisories and the packages of machines. Each source package has patch levels, and
// one advisory that is fixed in each.
const (
	advisedSources = 5000
	patchLevels    = 10
	// A machine has two packages from each of installedSources, which it draws from the first commonSources.
	commonSources    = 1000
	installedSources = 400
)

func sourceName(source int) string { return fmt.Sprint("source", source) }

func sourceVersion(source, level int) string {
	return fmt.Sprintf("%d.%d-1+deb12u%d", 1+source%7, source%31, level)
}

func cveOf(source, level int) string { return fmt.Sprint("CVE-2024-", 10_000+source*patchLevels+level) }

// advisories returns Debian's feed.
func advisories() (records []fakefeed.Record) {
	for source := range advisedSources {
		for level := 1; level <= patchLevels; level++ {
			records = append(records, fakefeed.Debian12(cveOf(source, level), sourceName(source), sourceVersion(source, level)))
		}
	}
	return records
}

// packagesOf returns the same packages for the same machine. A fifth of them lack one to four patch levels.
func packagesOf(machine int) *fleetv1.PackageList {
	random := rand.New(rand.NewPCG(1, uint64(machine)))
	list := &fleetv1.PackageList{HasSources: true}
	for _, source := range random.Perm(commonSources)[:installedSources] {
		level := patchLevels
		if random.IntN(5) == 0 {
			level -= 1 + random.IntN(4)
		}
		for _, prefix := range []string{"", "lib"} {
			p := &fleetv1.InstalledPackage{Name: prefix + sourceName(source), Source: sourceName(source), Version: sourceVersion(source, level)}
			list.Packages = append(list.Packages, p)
		}
	}
	return list
}

// writeForDebsecan writes the advisories as Debian's tracker publishes them, and packages as dpkg's status file.
func writeForDebsecan(dir string, records []fakefeed.Record, packages *fleetv1.PackageList) error {
	var names, entries, status, tracker bytes.Buffer
	for i, record := range records {
		fmt.Fprintf(&names, "%s,,\n", record.Upstream[0])
		fmt.Fprintf(&entries, "%s,%d,S ?F,%s,\n", record.Affected[0].Package, i, record.Affected[0].Fixed)
	}
	compressor := zlib.NewWriter(&tracker)
	fmt.Fprintf(compressor, "VERSION 1\n%s\n%s\n\n", &names, &entries)
	_ = compressor.Close() // a buffer takes everything
	if err := os.WriteFile(filepath.Join(dir, "bookworm"), tracker.Bytes(), 0o600); err != nil {
		return err
	}

	for _, p := range packages.GetPackages() {
		fmt.Fprintf(&status, "Package: %s\nStatus: install ok installed\nSource: %s\nVersion: %s\n\n", p.GetName(), p.GetSource(), p.GetVersion())
	}
	return os.WriteFile(filepath.Join(dir, "status"), status.Bytes(), 0o600)
}

// largeFeed returns 50,000 records of Ubuntu's with 20 affected packages each, and enough text that does not
// compress to make a zip of about size bytes.
func largeFeed(size int) iter.Seq[fakefeed.Record] {
	const count = advisedSources * patchLevels
	return func(yield func(fakefeed.Record) bool) {
		random := rand.NewChaCha8([32]byte{})
		noise := make([]byte, size/count)
		for i := range count {
			_, _ = random.Read(noise) // it never fails
			cve := cveOf(0, i)
			record := fakefeed.Record{ID: "UBUNTU-" + cve, Upstream: []string{cve}, Details: base64.StdEncoding.EncodeToString(noise)}
			for _, release := range []string{"18.04", "20.04", "22.04", "24.04"} {
				for flavour := range 5 {
					source := i%(advisedSources/5)*5 + flavour
					affected := fakefeed.Affected{Ecosystem: "Ubuntu:" + release + ":LTS", Package: sourceName(source), Fixed: sourceVersion(source, i/commonSources)}
					record.Affected = append(record.Affected, affected)
				}
			}
			if !yield(record) {
				return
			}
		}
	}
}

// writeFeed returns the size of the file.
func writeFeed(path string, records iter.Seq[fakefeed.Record]) (int64, error) {
	file, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	if err := fakefeed.WriteZip(file, time.Now(), records); err != nil {
		return 0, err
	}

	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
