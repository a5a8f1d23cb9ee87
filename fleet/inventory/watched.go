package inventory

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

const (
	maxCertificate = 1 << 20
	// maxBackupEntries bounds the files and folders that are looked at for one backup.
	maxBackupEntries = 2000
)

func certificates(patterns []string) reader {
	return func(context.Context, request) (reading, error) {
		var paths []string
		var errs []error
		for _, pattern := range patterns {
			matches, _ := filepath.Glob(pattern)
			if len(matches) == 0 {
				matches = []string{pattern} // opening it tells why
			}
			paths = append(paths, matches...)
		}
		r := found(&fleetv1.Inventory{})
		for _, path := range distinct(paths) {
			cert, err := readCertificate(path)
			if err != nil {
				errs = append(errs, err)
				continue
			}
			subject := cmp.Or(append([]string{cert.Subject.CommonName}, cert.DNSNames...)...)
			r.Part.Certificates = append(r.Part.Certificates, &fleetv1.WatchedCertificate{Path: path, Subject: subject, NotAfter: cert.NotAfter.UnixMilli()})
			r.Gauges = append(r.Gauges, gauge{Name: series.CertificateRemaining, Thing: path, Time: cert.NotAfter})
		}
		return r, errors.Join(errs...)
	}
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// readCertificate gives the first in a file, which in a chain is the machine's own.
func readCertificate(path string) (*x509.Certificate, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxCertificate) {
		return nil, fmt.Errorf("%s is not a file of at most 1 MiB", path)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text := bytes.ReplaceAll(data, []byte{0}, nil) // PEM is ASCII, so this undoes UTF-16
	if i := bytes.Index(text, []byte("-----BEGIN CERTIFICATE-----")); i >= 0 {
		if block, _ := pem.Decode(text[i:]); block != nil {
			data = block.Bytes
		}
	}
	cert, err := x509.ParseCertificate(data)
	if err != nil {
		return nil, fmt.Errorf("%s holds no certificate in PEM or DER form", path)
	}
	return cert, nil
}

// backups lets one that is missing or unreadable go on ageing, from its last file
// or from when it was first looked for.
func backups(patterns []string) reader {
	return func(_ context.Context, req request) (reading, error) {
		r := found(&fleetv1.Inventory{})
		r.Seen = map[string]time.Time{}
		var errs []error
		for _, pattern := range distinct(patterns) {
			newest, err := newestFile(pattern, req.now.Add(24*time.Hour))
			errs = append(errs, err)
			r.Seen[pattern] = cmp.Or(newest, req.last.Seen[pattern], req.now)
			r.Part.Backups = append(r.Part.Backups, &fleetv1.WatchedBackup{Path: pattern, Time: max(0, newest.UnixMilli())})
			r.Gauges = append(r.Gauges, gauge{Name: series.BackupAge, Thing: pattern, Time: r.Seen[pattern]})
		}
		return r, errors.Join(errs...)
	}
}

// newestFile searches what matches, breadth first. It passes over files dated
// after limit, and empty ones, which failed dumps leave behind, unless pattern
// names that very file.
func newestFile(pattern string, limit time.Time) (newest time.Time, err error) {
	queue, err := filepath.Glob(pattern)
	if err != nil {
		return newest, fmt.Errorf("%s: %w", pattern, err)
	}
	if len(queue) == 0 {
		queue = []string{pattern}
	}
	slices.Reverse(queue) // names with dates: the latest first
	for i, matches := 0, len(queue); i < len(queue); i++ {
		if i == maxBackupEntries {
			return newest, lacking("%s has more than %d files; watch a file that each backup writes", pattern, maxBackupEntries)
		}
		switch info, statErr := pick(i < matches, os.Stat, os.Lstat)(queue[i]); {
		case errors.Is(statErr, fs.ErrNotExist):
		case statErr != nil:
			err = statErr
		case info.IsDir() && len(queue) <= maxBackupEntries:
			entries, readErr := os.ReadDir(queue[i])
			err = cmp.Or(err, readErr)
			for _, e := range slices.Backward(entries) {
				queue = append(queue, filepath.Join(queue[i], e.Name()))
			}
		case info.Mode().IsRegular() && (info.Size() > 0 || queue[i] == pattern) && info.ModTime().After(newest) && info.ModTime().Before(limit):
			newest = info.ModTime()
		}
	}
	return newest, err
}
