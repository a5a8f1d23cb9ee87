package main

import (
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
)

// part is something of others that the binary is made of.
type part struct {
	kind    string // "golang", "npm" or "deb", as package URLs have it
	name    string
	version string
	sum     string // as go.sum or the lock file has it
	licence string // SPDX
	text    string // of its licence files
}

// lock is what npm installed, pinned.
const lock = "web/app/package-lock.json"

// partsOf are the modules that the linker names in the binary, Go's own
// library, and the packages that the pages are built from.
func partsOf(binary string) ([]part, error) {
	modules, err := goParts(binary, ".")
	if err != nil {
		return nil, err
	}
	npm, places, err := npmParts(lock)
	if err != nil {
		return nil, err
	}
	err = readLicences(npm, places)
	return append(modules, npm...), err
}

// withEmbedded adds what only the programs that the binary carries packed are made of.
func withEmbedded(parts []part, arch string) ([]part, error) {
	for _, program := range []string{"telemetry", "poller"} {
		more, err := goParts(filepath.Join("bin", program, arch), filepath.Join("programs", program))
		if err != nil {
			return nil, err
		}
		parts = append(parts, slices.DeleteFunc(more, func(p part) bool { return slices.Contains(parts, p) })...)
	}
	return parts, nil
}

// goParts are Go's own library and the modules of others in a program that was built
// in the folder module.
func goParts(program, module string) ([]part, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, fmt.Errorf("read what %s is made of: %w", program, err)
	}
	others := slices.DeleteFunc(info.Deps, func(m *debug.Module) bool {
		return m.Replace != nil && strings.HasPrefix(m.Replace.Path, ".") // a folder of this tree
	})
	dirs, err := moduleDirs(module, others)
	if err != nil {
		return nil, err
	}
	root, err := exec.Command("go", "env", "GOROOT").Output() //nolint:noctx // ends by itself
	if err != nil {
		return nil, fmt.Errorf("find Go: %w", err)
	}
	out := []part{{kind: "golang", name: "std", version: strings.TrimPrefix(info.GoVersion, "go")}}
	places := []string{strings.TrimSpace(string(root))}
	for _, m := range others {
		if m.Replace != nil {
			m = m.Replace
		}
		out = append(out, part{kind: "golang", name: m.Path, version: m.Version, sum: m.Sum})
		places = append(places, dirs[m.Path])
	}
	return out, readLicences(out, places)
}

func readLicences(parts []part, places []string) error {
	for i := range parts {
		if err := parts[i].readLicence(places[i]); err != nil {
			return err
		}
	}
	return nil
}

// moduleDirs are where the modules' files lie.
func moduleDirs(main string, modules []*debug.Module) (map[string]string, error) {
	args := []string{"list", "-C", main, "-m", "-json"}
	for _, m := range modules {
		args = append(args, m.Path)
	}
	out, err := exec.Command("go", args...).Output() //nolint:noctx // ends by itself
	if err != nil {
		return nil, fmt.Errorf("find modules: %w", err)
	}
	dirs := map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var m struct {
			Path, Dir string
			Replace   *struct{ Path, Dir string }
		}
		switch err := d.Decode(&m); {
		case errors.Is(err, io.EOF):
			return dirs, nil
		case err != nil:
			return nil, fmt.Errorf("find modules: %w", err)
		}
		dirs[m.Path] = m.Dir
		if m.Replace != nil {
			dirs[m.Replace.Path] = m.Replace.Dir
		}
	}
}

// npmParts are what the pages are built from: all that the lock file names but
// the tools that build them.
func npmParts(lock string) (parts []part, places []string, err error) {
	text, err := os.ReadFile(lock)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read what the pages are made of: %w", err)
	}
	var l struct {
		Packages map[string]struct {
			Version, Integrity, License string
			Dev                         bool
		}
	}
	if err := json.Unmarshal(text, &l); err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", lock, err)
	}
	for path, p := range l.Packages {
		i := strings.LastIndex(path, "node_modules/")
		if i < 0 || p.Dev {
			continue
		}
		parts = append(parts, part{kind: "npm", name: path[i+len("node_modules/"):], version: p.Version, sum: p.Integrity, licence: p.License})
	}
	slices.SortFunc(parts, func(a, b part) int {
		return strings.Compare(a.name+" "+a.version, b.name+" "+b.version)
	})
	parts = slices.Compact(parts)
	for _, p := range parts {
		places = append(places, filepath.Join(filepath.Dir(lock), "node_modules", p.name))
	}
	return parts, places, nil
}

// notices are the licences of all parts, as they ask to be passed on.
func notices(parts []part) []byte { return noticesOf("warren", parts) }

func noticesOf(name string, parts []part) []byte {
	var b bytes.Buffer
	b.WriteString(name + " contains what follows, each under its own licence.\n")
	for _, p := range parts {
		fmt.Fprintf(&b, "\n%s\n%s %s (%s)\n\n%s", strings.Repeat("=", 72), p.name, p.version, p.licence, p.text)
	}
	return b.Bytes()
}
