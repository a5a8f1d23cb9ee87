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

// installPackage installs a package with the manager that its prefix names. Without a prefix it
// uses Chocolatey, or winget if the machine has no Chocolatey. It never tries winget after
// Chocolatey has failed, since the same name may be somebody else's program there.
func (s *programRun) installPackage(ctx context.Context, p packageSpec) (err error) {
	defer func(requestedName string) {
		if err != nil {
			err = fmt.Errorf("install %s: %w", requestedName, err)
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

	missingManagers := "neither Chocolatey nor winget"
	switch {
	case err != nil:
		return err
	case forChoco:
		missingManagers = "no Chocolatey"
	case forWinget:
		missingManagers = "no winget"
	}
	return fmt.Errorf(`this Windows machine has %s: name the program's MSI, as 'C:\Windows\Temp\app.msi' or 'https://HOST/app.msi%sHASH'`, missingManagers, hashMarker)
}

// isPackageID reports whether name is safe to pass to a package manager, which must not take it for
// an option, a file or all packages.
func isPackageID(name string) bool {
	return isWord(name, "+._-") && isWord(name[:1], "") && !strings.EqualFold(name, "all") &&
		!slices.Contains([]string{".config", ".nupkg", ".nuspec"}, strings.ToLower(filepath.Ext(name)))
}

// chocoVersion returns the version of a package that Chocolatey has installed, or "" if it has not.
// path is that of choco.exe. The call does not use the network.
func chocoVersion(ctx context.Context, path, name string) (string, error) {
	var out strings.Builder
	args := "list --limit-output"
	code, err := runProgram(ctx, &out, path, "--version")
	if major, _, _ := strings.Cut(strings.TrimSpace(out.String()), "."); major == "0" || major == "1" {
		args += " --local-only" // later versions refuse this option
	}

	if err == nil && code == 0 {
		code, err = runProgram(ctx, &out, path, args)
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

func (s *programRun) chocoInstall(ctx context.Context, path string, p packageSpec) error {
	before, err := chocoVersion(ctx, path, p.name)
	if err != nil {
		return err
	}
	if before != "" && (p.version == "" || p.version == before) {
		s.printLine("%s %s is already installed.", p.name, before)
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

// chocoRemove removes the package that Chocolatey has installed under name, and reports whether
// there was such a package.
func (s *programRun) chocoRemove(ctx context.Context, name string) (isChocoPackage bool, _ error) {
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

// chocoChange runs a command of Chocolatey that changes the package name, and records the change.
// It takes the package's version before the command, and returns the version after it.
func (s *programRun) chocoChange(ctx context.Context, path, args, name, before string) (string, error) {
	code, err := s.runInstaller(ctx, path, args+" --yes --no-progress")
	after, readErr := chocoVersion(context.WithoutCancel(ctx), path, name)
	if readErr == nil {
		s.managerChanges = append(s.managerChanges, change{Name: chocoPrefix + strings.ToLower(name), Before: before, After: after})
	}
	return after, errors.Join(s.checkExitCode(path, code, err), readErr)
}

const (
	wingetMatchOptions  = " --exact" + winpkg.WingetSource
	wingetSilentOptions = " --silent --accept-package-agreements"
)

func (s *programRun) wingetInstall(ctx context.Context, path string, env []string, p packageSpec) error {
	selection := " --id " + p.name + wingetMatchOptions
	noUpgrade := " --no-upgrade"
	if p.version != "" {
		selection = selection + " --version " + p.version
		noUpgrade = ""
	}

	code, err := s.runInstaller(ctx, path, "install"+selection+noUpgrade+" --scope machine"+wingetSilentOptions, env...)
	if err == nil && code == wingetNoInstaller && declaresNoScope(ctx, path, env, selection) {
		s.printLine("%s does not declare whether it installs for all users, so its installer decides.", p.name)
		code, err = s.runInstaller(ctx, path, "install"+selection+noUpgrade+wingetSilentOptions, env...)
	}

	switch {
	case err == nil && code == wingetInstalled:
		s.printLine("%s is already installed.", p.name)
	case err == nil && code == wingetNoUpgrade:
		s.printLine("%s is already installed, and winget has no upgrade of it to this version.", p.name)
	default:
		return s.checkExitCode(path, code, err)
	}
	return nil
}

// declaresNoScope is called for a package that has no installer with the scope "machine". It
// reports whether the package has an installer that does not have the scope "user" either. An
// installer with that scope would install into SYSTEM's own profile.
//
// "winget show" succeeds with or without a matching installer, and its output is translated. So an
// installer is recognised by one more SHA-256 in the output.
func declaresNoScope(ctx context.Context, path string, env []string, selection string) bool {
	var hashCounts []int
	for _, scope := range []string{"", " --scope user"} {
		var out strings.Builder
		if code, err := runProgram(ctx, &out, path, "show"+selection+scope, env...); err != nil || code != 0 {
			return false
		}
		hashCounts = append(hashCounts, len(regexp.MustCompile(`[[:xdigit:]]{64}`).FindAllString(out.String(), -1)))
	}
	return hashCounts[0] > hashCounts[1]
}

// isInstalledWingetID reports whether id is winget's ID of an installed program. Such a program is
// not removed through winget, because if there is no silent uninstaller, winget starts one that
// waits for a person.
func (s *programRun) isInstalledWingetID(ctx context.Context, id string) bool {
	path, env, _ := s.Winget()
	if path == "" || !isPackageID(id) || !strings.Contains(id, ".") {
		return false
	}
	code, err := runProgram(ctx, nil, path, "list --id "+id+wingetMatchOptions, env...)
	return err == nil && code == 0
}
