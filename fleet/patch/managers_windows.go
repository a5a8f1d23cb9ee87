package patch

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"warren/fleet/internal/winpkg"
	"warren/internal/safetext"
)

// installPackage never tries the second manager after the first: the same name may be
// somebody else's program there.
func (s *setup) installPackage(ctx context.Context, p spec) (err error) {
	defer func(asked string) {
		if err != nil {
			err = fmt.Errorf("install %s: %w", asked, err)
		}
	}(p.name)
	var forChoco, forWinget bool
	if p.name, forChoco = strings.CutPrefix(p.name, chocoPrefix); !forChoco {
		p.name, forWinget = strings.CutPrefix(p.name, wingetPrefix)
	}
	if !isPackageID(p.name) {
		return errors.New("it is not the name of a package on Windows: write NAME, choco:NAME or winget:ID")
	}
	var path string
	if !forWinget {
		if path, err = s.Choco(); path != "" {
			return s.chocoInstall(ctx, path, p)
		}
	}
	if err == nil && !forChoco {
		var env []string
		if path, env, err = s.Winget(); path != "" {
			return s.wingetInstall(ctx, path, env, p)
		}
	}
	lacks := "neither Chocolatey nor winget"
	switch {
	case err != nil:
		return err
	case forChoco:
		lacks = "no Chocolatey"
	case forWinget:
		lacks = "no winget"
	}
	return fmt.Errorf(`this Windows machine has %s: name the program's MSI, as 'C:\Windows\Temp\app.msi' or 'https://HOST/app.msi%sHASH'`, lacks, pinMark)
}

// isPackageID refuses what a manager would take for an option, a file or all packages.
func isPackageID(name string) bool {
	return spelled(name, "+._-") && spelled(name[:1], "") && !strings.EqualFold(name, "all") &&
		!slices.Contains([]string{".config", ".nupkg", ".nuspec"}, strings.ToLower(filepath.Ext(name)))
}

// chocoVersion is empty for a package that Chocolatey has not installed. It uses no network.
func chocoVersion(ctx context.Context, path, name string) (string, error) {
	var out strings.Builder
	args := "list --limit-output"
	code, err := execute(ctx, &out, path, "--version")
	if major, _, _ := strings.Cut(strings.TrimSpace(out.String()), "."); major == "0" || major == "1" {
		args += " --local-only" // which later versions refuse
	}
	if err == nil && code == 0 {
		code, err = execute(ctx, &out, path, args)
	}
	if err == nil && code != 0 {
		err = fmt.Errorf("choco cannot list its packages (%s): %.300s", winpkg.CodeText(code), safetext.WithoutControls(out.String()))
	}
	for line := range strings.Lines(out.String()) {
		if id, version, ok := strings.Cut(strings.TrimSpace(line), "|"); ok && strings.EqualFold(id, name) {
			return version, err
		}
	}
	return "", err
}

func (s *setup) chocoInstall(ctx context.Context, path string, p spec) error {
	before, err := chocoVersion(ctx, path, p.name)
	if err != nil {
		return err
	}
	if before != "" && (p.version == "" || p.version == before) {
		s.say("%s %s is already installed.", p.name, before)
		return nil
	}
	args := "install " + p.name
	if before != "" {
		args = "upgrade " + p.name
	}
	if p.version != "" {
		args += " --version " + p.version + " --allow-downgrade"
	}
	after, err := s.chocoChange(ctx, path, args, p.name, before)
	if err == nil && (after == "" || p.version != "" && winpkg.CompareDotted(after, p.version) != 0) {
		return errors.New("choco did not install it: its output says why")
	}
	return err
}

// removePackage removes what Chocolatey has installed under a name, if anything.
func (s *setup) removePackage(ctx context.Context, name string) (its bool, _ error) {
	name = strings.TrimPrefix(name, chocoPrefix)
	if !isPackageID(name) {
		return false, nil
	}
	path, err := s.Choco()
	if path == "" {
		return false, err
	}
	before, err := chocoVersion(ctx, path, name)
	switch lower := strings.ToLower(name); {
	case before == "":
		return false, err
	case lower == "warren", lower == "chocolatey":
		return true, essentialError(lower)
	}
	after, err := s.chocoChange(ctx, path, "uninstall "+name, name, before)
	if err == nil && after != "" {
		err = errors.New("choco did not remove it: its output says why")
	}
	if err != nil {
		err = fmt.Errorf("remove %s: %w", name, err)
	}
	return true, err
}

// chocoChange returns the package's version afterwards.
func (s *setup) chocoChange(ctx context.Context, path, args, name, before string) (string, error) {
	code, err := s.transact(ctx, path, args+" --yes --no-progress")
	after, unread := chocoVersion(context.WithoutCancel(ctx), path, name)
	if unread == nil {
		s.unlisted = append(s.unlisted, change{Name: chocoPrefix + strings.ToLower(name), Before: before, After: after})
	}
	return after, errors.Join(s.judge(path, code, err), unread)
}

const (
	wingetQuery    = " --exact" + winpkg.WingetSource
	wingetSilently = " --silent --accept-package-agreements"
)

func (s *setup) wingetInstall(ctx context.Context, path string, env []string, p spec) error {
	which := " --id " + p.name + wingetQuery
	keep := " --no-upgrade"
	if p.version != "" {
		which = which + " --version " + p.version
		keep = ""
	}
	code, err := s.transact(ctx, path, "install"+which+keep+" --scope machine"+wingetSilently, env...)
	if err == nil && code == wingetNoInstaller && declaresNoScope(ctx, path, env, which) {
		s.say("%s does not declare whether it installs for all users, so its installer decides.", p.name)
		code, err = s.transact(ctx, path, "install"+which+keep+wingetSilently, env...)
	}
	switch {
	case err == nil && code == wingetInstalled:
		s.say("%s is already installed.", p.name)
	case err == nil && code == wingetNoUpgrade:
		s.say("%s is already installed, and winget has no upgrade of it to this version.", p.name)
	default:
		return s.judge(path, code, err)
	}
	return nil
}

// declaresNoScope tells that a package without an installer for the machine has one that
// is not for a single user either. One that is would install into SYSTEM's own profile.
// winget show succeeds with or without an installer, and speaks the machine's language,
// so the sign of an installer is one more SHA-256 in its output.
func declaresNoScope(ctx context.Context, path string, env []string, which string) bool {
	var hashes []int
	for _, scope := range []string{"", " --scope user"} {
		var out strings.Builder
		if code, err := execute(ctx, &out, path, "show"+which+scope, env...); err != nil || code != 0 {
			return false
		}
		hashes = append(hashes, len(regexp.MustCompile(`[[:xdigit:]]{64}`).FindAllString(out.String(), -1)))
	}
	return hashes[0] > hashes[1]
}

// wingetLists reports whether id names an installed program. winget is not asked to remove one:
// where there is no silent way, it starts one that waits for a person.
func (s *setup) wingetLists(ctx context.Context, id string) bool {
	path, env, _ := s.Winget()
	if path == "" || !isPackageID(id) || !strings.Contains(id, ".") {
		return false
	}
	code, err := execute(ctx, nil, path, "list --id "+id+wingetQuery, env...)
	return err == nil && code == 0
}
