package inventory

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

const maxCertificateBytes = 1 << 20

// certificateReader returns a reader for the expiry of the certificate files that match patterns.
// It also reads the node's own certificate at ownPath, if that file exists.
func certificateReader(patterns []string, ownPath string) readFunc {
	return func(_ context.Context, req readRequest) (reading, error) {
		r := newReading(&fleetv1.Inventory{})
		r.SavedValues = map[string]string{} // maps each file to the pattern that matched it
		var paths []string
		for _, pattern := range patterns {
			for _, path := range watchedFiles(pattern, req.last.SavedValues) {
				paths = append(paths, path)
				r.SavedValues[path] = pattern
			}
		}
		if _, err := os.Stat(ownPath); err == nil {
			paths = append(paths, ownPath)
		}

		var errs []error
		for _, path := range sortedUnique(paths) {
			subject, notAfter, err := readCertificate(path)
			if err != nil {
				errs = append(errs, err)
				r.Gauges = append(r.Gauges, boolGauge(series.CertificateUnreadable, path, true))
				continue
			}
			r.Part.Certificates = append(r.Part.Certificates, &fleetv1.WatchedCertificate{Path: path, Subject: subject, NotAfter: notAfter.UnixMilli()})
			r.Gauges = append(r.Gauges, gauge{Name: series.CertificateRemaining, Subject: path, Time: notAfter})
		}
		return r, errors.Join(errs...)
	}
}

// watchedFiles returns the files that match a pattern. previous maps the files of the last reading
// to their patterns. A file that no longer matches stays in the result, so that it is reported as
// unreadable, unless it was deleted and other files still match. If there is no file at all, the
// result is the pattern itself, because the error from opening it gives the reason.
func watchedFiles(pattern string, previous map[string]string) []string {
	paths, _ := filepath.Glob(pattern) // Glob skips unreadable folders
	hasMatches := len(paths) > 0
	for path, matchedBy := range previous {
		if matchedBy != pattern || path == pattern {
			continue
		}
		if _, err := os.Lstat(path); !hasMatches || !errors.Is(err, fs.ErrNotExist) {
			paths = append(paths, path)
		}
	}

	if len(paths) == 0 {
		return []string{pattern}
	}
	return paths
}

// readCertificate returns the name and the expiry of the first certificate to expire in a file's
// chain.
func readCertificate(path string) (subject string, notAfter time.Time, err error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxCertificateBytes) {
		return "", notAfter, fmt.Errorf("%s is not a file of at most 1 MiB", path)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", notAfter, err
	}
	if subject, notAfter, err = parseCertificate(data); err != nil {
		return "", notAfter, fmt.Errorf("%s holds no certificate in PEM or DER form", path)
	}
	return subject, notAfter, nil
}

// pemCertificate matches the start of a PEM block and captures its Base64 text. It accepts the
// labels of RFC 7468, section 5.1, and OpenSSL's label for certificates with trust settings.
var pemCertificate = regexp.MustCompile(`-----BEGIN (?:TRUSTED |X509 |X\.509 )?CERTIFICATE-----([^-]*)`)

// certificate is the structure in RFC 5280, section 4.1. Fields that do not affect the expiry stay
// unparsed. crypto/x509 is not used, because it refuses serial numbers, keys and extensions that
// real servers have.
type certificate struct {
	Signed struct {
		Version                   int `asn1:"optional,explicit,default:0,tag:0"`
		Serial, Algorithm, Issuer asn1.RawValue
		Validity                  struct{ NotBefore, NotAfter time.Time }
		Subject, Key              asn1.RawValue
		IssuerID                  asn1.RawValue `asn1:"optional,tag:1"`
		SubjectID                 asn1.RawValue `asn1:"optional,tag:2"`
		Extensions                asn1.RawValue `asn1:"optional,explicit,tag:3"`
	}
}

// parseCertificate is like readCertificate for a file's contents, which are PEM blocks or a single
// DER certificate.
func parseCertificate(data []byte) (subject string, notAfter time.Time, err error) {
	text := bytes.ReplaceAll(data, []byte{0}, nil) // PEM is ASCII, so dropping zero bytes decodes UTF-16
	blocks := pemCertificate.FindAllSubmatch(text, -1)
	all := make([]certificate, max(1, len(blocks)))
	for i := range all {
		if len(blocks) > 0 {
			if data, err = base64.StdEncoding.AppendDecode(nil, bytes.Join(bytes.Fields(blocks[i][1]), nil)); err != nil {
				return "", notAfter, err
			}
		}
		if _, err := asn1.Unmarshal(data, &all[i]); err != nil { // trust settings may follow
			return "", notAfter, err
		}
	}

	c := firstToExpire(all)
	return cmp.Or(c.commonName(), c.firstDNSName()), c.expiry(), nil
}

// firstToExpire returns the certificate that expires first among the leaf and its chain of issuers.
// The leaf is the first certificate that has issued no other. If an issuer has been renewed, its
// latest certificate is used.
func firstToExpire(all []certificate) certificate {
	latestBySubject := map[string]certificate{}
	isIssuer := map[string]bool{}
	for _, c := range all {
		if c.expiry().After(latestBySubject[c.subject()].expiry()) {
			latestBySubject[c.subject()] = c
		}
		if c.issuer() != c.subject() {
			isIssuer[c.issuer()] = true
		}
	}

	// Walk from the leaf up to the root.
	current := all[max(0, slices.IndexFunc(all, func(c certificate) bool { return !isIssuer[c.subject()] }))]
	earliest := current
	for {
		// Use each subject once, so that a root or a cycle of cross-signatures ends the walk.
		delete(latestBySubject, current.subject())
		next, ok := latestBySubject[current.issuer()]
		if !ok {
			return earliest
		}
		if current = next; current.expiry().Before(earliest.expiry()) {
			earliest = current
		}
	}
}

func (c certificate) subject() string   { return string(c.Signed.Subject.FullBytes) }
func (c certificate) issuer() string    { return string(c.Signed.Issuer.FullBytes) }
func (c certificate) expiry() time.Time { return c.Signed.Validity.NotAfter }

// commonName returns the subject's common name, or "" if it cannot be parsed.
func (c certificate) commonName() string {
	var parts pkix.RDNSequence
	var name pkix.Name
	if _, err := asn1.Unmarshal(c.Signed.Subject.FullBytes, &parts); err == nil {
		name.FillFromRDNSequence(&parts)
	}
	return name.CommonName
}

// firstDNSName returns the first DNS name in the extension Subject Alternative Name (2.5.29.17), or
// "" if there is none.
func (c certificate) firstDNSName() string {
	const dnsNameTag = 2
	var extensions []pkix.Extension
	_, _ = asn1.Unmarshal(c.Signed.Extensions.Bytes, &extensions) // the name is only for display

	for _, e := range extensions {
		var names []asn1.RawValue
		if _, err := asn1.Unmarshal(e.Value, &names); err != nil || !e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 17}) {
			continue
		}
		for _, name := range names {
			if name.Tag == dnsNameTag {
				return string(name.Bytes)
			}
		}
	}
	return ""
}
