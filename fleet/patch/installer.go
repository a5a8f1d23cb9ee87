package patch

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// hashMarker separates an MSI's location from its hash.
	hashMarker = "#sha256="
	// On Windows, one of these prefixes on a package's name chooses its package manager.
	chocoPrefix, wingetPrefix = "choco:", "winget:"
	// maxInstallerSize is in bytes. Windows Installer itself limits its files to 2 GiB.
	maxInstallerSize  = 4 << 30
	maxLocationLength = 2000
)

// installer names an MSI file.
type installer struct {
	// location is a path on the machine or on a share, or an https URL.
	location string
	// sum is the file's SHA-256, in lower-case hexadecimal. It may be empty only for a path on a
	// drive.
	sum string
}

func isInstaller(arg string) bool {
	return strings.Contains(arg, "://") || strings.Contains(arg, hashMarker) || strings.HasSuffix(strings.ToLower(arg), ".msi")
}

func (i installer) isURL() bool { return strings.Contains(i.location, "://") }

// parseInstaller parses an argument of the form LOCATION or LOCATION#sha256=HEX.
func parseInstaller(arg string) (installer, error) {
	location, sum, hasSum := strings.Cut(arg, hashMarker)
	i := installer{location, strings.ToLower(sum)}
	onDrive := len(location) > 3 && isWord(location[:1], "") && (location[1:3] == `:\` || location[1:3] == ":/")
	onShare := len(location) > 3 && location[:2] == `\\` && isWord(location[2:3], "")

	switch u, err := url.Parse(location); {
	case !isOneLine(location, maxLocationLength) || strings.Contains(location, `"`):
		return i, fmt.Errorf("%.80q is not the path or the URL of an MSI", location)
	case hasSum && (len(sum) != 2*sha256.Size || strings.Trim(i.sum, "0123456789abcdef") != ""):
		return i, fmt.Errorf("%.80q is not a SHA-256: write the 64 digits that sha256sum or Get-FileHash prints", sum)
	case i.isURL() && (err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil):
		return i, errors.New("the URL of an MSI has to begin with https://, and have no user or password")
	case !i.isURL() && (!onDrive && !onShare || !strings.HasSuffix(strings.ToLower(location), ".msi")):
		return i, fmt.Errorf(`%s is not the whole path of an MSI on the machine: copy it there with warren cp, and name it in quotes, as in 'C:\Windows\Temp\app.msi'`, quotedPath(location))
	case !onDrive && !hasSum:
		return i, fmt.Errorf("an MSI from the network needs its hash, which sha256sum or Get-FileHash prints: write '%.200s%sHASH'", location, hashMarker)
	}
	return i, nil
}

// quotedPath formats s like %.80q, but does not double its backslashes.
func quotedPath(s string) string {
	return strings.ReplaceAll(fmt.Sprintf("%.80q", s), `\\`, `\`)
}

// isOneLine reports whether s is valid UTF-8 of at most maxBytes, without control characters.
func isOneLine(s string, maxBytes int) bool {
	return len(s) <= maxBytes && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// isProperty reports whether an option's key has the form of a public property of Windows
// Installer.
func isProperty(key string) bool {
	return isWord(key, "_") && key == strings.ToUpper(key) && key[0] > '9'
}

// formatProperties formats properties for the end of msiexec's command line, where a backslash
// needs no escaping. It adds ALLUSERS=1 by default, since many products would otherwise be
// installed only for SYSTEM.
func formatProperties(given map[string]string) string {
	all := map[string]string{"ALLUSERS": "1"}
	maps.Copy(all, given)
	var line strings.Builder
	for _, key := range slices.Sorted(maps.Keys(all)) {
		line.WriteString(" " + key + `="` + all[key] + `"`)
	}
	return line.String()
}

// copyTo copies or downloads the installer to a new file at path. It fails if i.sum is set and does
// not match the content.
func (i installer) copyTo(ctx context.Context, web *http.Client, path string) error {
	from, err := i.open(ctx, web)
	if err != nil {
		return err
	}
	defer from.Close()
	defer context.AfterFunc(ctx, func() { from.Close() })()

	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	hash := sha256.New()
	_, err = io.Copy(io.MultiWriter(to, hash), io.LimitReader(from, maxInstallerSize))
	if err = errors.Join(err, to.Close()); err != nil {
		return err
	}

	if sum := hex.EncodeToString(hash.Sum(nil)); i.sum != "" && sum != i.sum {
		return fmt.Errorf("its SHA-256 is %s, not the one given, so it was not installed: check where the file and the hash come from", sum)
	}
	return nil
}

func (i installer) open(ctx context.Context, web *http.Client) (io.ReadCloser, error) {
	if !i.isURL() {
		return os.Open(i.location)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, i.location, nil)
	if err != nil {
		return nil, err
	}

	res, err := web.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%w: if the machine cannot reach it, copy the file there with warren cp", err)
	}
	if res.StatusCode != http.StatusOK {
		res.Body.Close()
		return nil, fmt.Errorf("the server answered %d %s: check the URL", res.StatusCode, http.StatusText(res.StatusCode))
	}
	return res.Body, nil
}
