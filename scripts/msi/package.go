package msi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

//go:embed source
var source embed.FS

// Package is what an installer is made of.
type Package struct {
	// Described is the version as git describe says it.
	Described string
	// When is the time of the commit, and of every file.
	When time.Time
	// Program is warren.exe as the linker wrote it.
	Program []byte
	// Licence is warren's licence, and Notices has the licences of its dependencies.
	Licence, Notices []byte
	// Sign are options of osslsigncode sign that name a certificate and its key.
	// Without them nothing is signed.
	Sign []string
}

const (
	// Compiler compiles C for Windows.
	Compiler = "x86_64-w64-mingw32-gcc"
	// upgradeCode is how Windows knows all versions for one product. It never changes.
	upgradeCode = "1715AB42-7CF2-49A1-98E8-AB241316DB85"
)

// Tools are the programs that Build runs.
func Tools() []string { return []string{Compiler, "wixl", "msibuild", "osslsigncode"} }

// Build writes the installer to path, and returns the program as it is installed.
func (p Package) Build(ctx context.Context, path string) (program []byte, err error) {
	version, err := VersionOf(p.Described, p.When)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "warren-msi")
	if err != nil {
		return nil, fmt.Errorf("make room: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	w := workshop{dir: dir, when: p.When}

	files := map[string][]byte{"LICENSE.txt": p.Licence, "NOTICES.txt": p.Notices}
	if files["run.dll"], err = w.library(ctx, version); err != nil {
		return nil, err
	}
	if program, err = pageAligned(p.Program); err != nil {
		return nil, err
	}
	if files["warren.exe"], err = stamp(program, version, p.Described); err != nil {
		return nil, err
	}
	for _, name := range []string{"run.dll", "warren.exe"} {
		if files[name], err = w.sign(ctx, name, files[name], p.Sign); err != nil {
			return nil, err
		}
	}
	if files["warren.wxs"], err = source.ReadFile("source/warren.wxs"); err != nil {
		return nil, err
	}
	installer, err := w.link(ctx, files, version, p.Described)
	if err != nil {
		return nil, err
	}
	if installer, err = w.sign(ctx, "warren.msi", installer, p.Sign); err != nil {
		return nil, err
	}
	return files["warren.exe"], os.WriteFile(path, installer, 0o644)
}

// workshop is a folder in which the tools work.
type workshop struct {
	dir  string
	when time.Time
}

func (w workshop) path(name string) string { return filepath.Join(w.dir, name) }

func (w workshop) write(name string, content []byte) error {
	if err := os.WriteFile(w.path(name), content, 0o600); err != nil {
		return err
	}
	return os.Chtimes(w.path(name), w.when, w.when)
}

// library compiles the custom actions.
func (w workshop) library(ctx context.Context, version Version) ([]byte, error) {
	text, err := source.ReadFile("source/run.c")
	if err != nil {
		return nil, err
	}
	if err := w.write("run.c", text); err != nil {
		return nil, err
	}
	err = run(ctx, w.dir, Compiler, "-Os", "-Wall", "-Wextra", "-ffreestanding", "-nostdlib", "-shared", "-s",
		fmt.Sprintf("-DVERSION=0x%04x%04x%04xULL", version[0], version[1], version[2]),
		"-Wl,--entry=0,--no-insert-timestamp,--dynamicbase,--nxcompat", "-o", "run.dll", "run.c", "-lmsi", "-luserenv", "-lversion", "-lkernel32")
	if err != nil {
		return nil, err
	}
	return os.ReadFile(w.path("run.dll"))
}

// sign gives a file an Authenticode signature, if there are options to sign with.
func (w workshop) sign(ctx context.Context, name string, content []byte, options []string) ([]byte, error) {
	if len(options) == 0 {
		return content, nil
	}
	if err := w.write(name, content); err != nil {
		return nil, err
	}
	signed := w.path("signed-" + name)
	args := slices.Concat([]string{"sign", "-h", "sha256", "-n", "warren"}, options, []string{"-in", w.path(name), "-out", signed})
	if err := run(ctx, "", "osslsigncode", args...); err != nil {
		return nil, fmt.Errorf("sign %s: %w\ntry: SIGN='-pkcs12 FILE -readpass FILE', or other options of osslsigncode sign", name, err)
	}
	return os.ReadFile(signed)
}

// link makes the installer of its files.
func (w workshop) link(ctx context.Context, files map[string][]byte, version Version, described string) ([]byte, error) {
	queries := amendments(version)
	content := sha256.New()
	fmt.Fprintln(content, described, w.when.Unix(), queries)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintln(content, name, len(files[name]))
		content.Write(files[name])
		if err := w.write(name, files[name]); err != nil {
			return nil, err
		}
	}
	sum := content.Sum(nil)
	err := run(ctx, w.dir, "wixl", "-a", "x64", "-o", "warren.msi", "-D", "UpgradeCode="+upgradeCode,
		"-D", "ProductCode="+guid(sum[:16]), "-D", "Version="+version.String(), "-D", "Described="+described, "warren.wxs")
	if err != nil {
		return nil, err
	}
	// wixl draws a package code and reads the clock. The numbers identify the summary information
	// stream's properties.
	when := w.when.UTC().Format("2006/01/02 15:04:05")
	summary := "PropertyId\tValue\r\ni2\tl255\r\n_SummaryInformation\tPropertyId\r\n" +
		"9\t{" + guid(sum[16:]) + "}\r\n12\t" + when + "\r\n13\t" + when + "\r\n"
	if err := w.write("summary.idt", []byte(summary)); err != nil {
		return nil, err
	}
	args := []string{"warren.msi", "-i", "summary.idt"}
	for _, q := range queries {
		args = append(args, "-q", q)
	}
	if err := run(ctx, w.dir, "msibuild", args...); err != nil {
		return nil, err
	}
	return os.ReadFile(w.path("warren.msi"))
}

// guid is a UUID of version 8 (RFC 9562) made of 16 bytes.
func guid(b []byte) string {
	return fmt.Sprintf("%X-%X-%02X%X-%02X%X-%X", b[:4], b[4:6], b[6]&0x0f|0x80, b[7:8], b[8]&0x3f|0x80, b[9:10], b[10:16])
}

// run runs a tool in dir.
func run(ctx context.Context, dir, tool string, args ...string) error {
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "TZ=UTC", "LC_ALL=C.UTF-8")
	out, err := cmd.CombinedOutput()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return fmt.Errorf("%s is not installed; try: sudo scripts/setup.sh msi", tool)
	case err != nil:
		return fmt.Errorf("%s: %w\n%s", tool, err, bytes.TrimSpace(out))
	}
	return nil
}

// Bits of a custom action's type (msidbCustomActionType in msidefs.h).
const (
	fromLibrary = 1
	setProperty = 51
	mayFail     = 0x40
	rollback    = 0x100
	deferred    = 0x400
	asSystem    = 0x800
	hidden      = 0x2000
)

// action is a run of warren.exe during the installation.
type action struct {
	name      string
	sequence  int // in InstallExecuteSequence; the number before it is taken too
	condition string
	kind      int
	entry     string // in run.c
	arguments string
}

func actions() []action {
	const (
		join    = `--state "[CommonAppDataFolder]warren" join --yes --no-wait --if-needed --unattended --name|[NAME]|--proxy|[PROXY]|--|[INVITE]`
		staying = `NOT REMOVE~="ALL"`
	)
	return []action{
		// Before RemoveFiles. An upgrade keeps the service and its settings.
		{"Uninstall", 1950, `REMOVE~="ALL" AND NOT UPGRADINGPRODUCTCODE`, asSystem, "Try", "uninstall --yes"},
		// Terminals outlive an upgrade, and their processes keep the program's file open.
		{"MakeWay", 1960, "UPGRADINGPRODUCTCODE", asSystem, "Try", "install --make-way"},
		// After InstallFiles.
		{"Join", 5810, "INVITE AND NOT Installed", asSystem | hidden, "Run", join},
		// Any user may repair what is installed. Were this done as SYSTEM, they could
		// hand the machine to a mesh of their own.
		{"JoinLater", 5820, "INVITE AND Installed AND " + staying, hidden, "Run", join},
		{"UndoInstall", 5830, "NOT Installed AND NOT OLDERFOUND", asSystem | rollback, "Try", "uninstall --yes"},
		// After RegisterProduct, so that the first inventory lists warren itself.
		{"Install", 6440, staying, asSystem, "Run", "install --now"},
	}
}

// amendments are SQL statements for what wixl cannot say.
func amendments(version Version) []string {
	var out []string
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	schedule := func(name, condition string, sequence int) {
		add("INSERT INTO `InstallExecuteSequence` (`Action`, `Condition`, `Sequence`) VALUES ('%s', '%s', %d)", name, condition, sequence)
	}
	const custom = "INSERT INTO `CustomAction` (`Action`, `Type`, `Source`, `Target`) VALUES ('%s', %d, '%s', '%s')"
	for _, a := range actions() {
		add(custom, "Set"+a.name, setProperty, a.name, `"[Folder]warren.exe" `+a.arguments)
		add(custom, a.name, fromLibrary|deferred|a.kind, "run.dll", a.entry)
		schedule("Set"+a.name, a.condition, a.sequence-1)
		schedule(a.name, a.condition, a.sequence)
	}
	// After CostFinalize, which finds the folder, and before anything is changed.
	add(custom, "RefuseOlder", fromLibrary, "run.dll", "RefuseOlder")
	schedule("RefuseOlder", "OLDERFOUND AND NOT Installed", 1010)
	// After InstallFinalize.
	add(custom, "NameNextStep", fromLibrary|mayFail, "run.dll", "NameNextStep")
	schedule("NameNextStep", "NOT Installed AND NOT OLDERFOUND", 6610)
	// This removes the service where warren.exe is gone and cannot.
	add("UPDATE `InstallExecuteSequence` SET `Condition` = 'NOT UPGRADINGPRODUCTCODE' WHERE `Action` = 'DeleteServices'")
	// Only these properties reach the elevated half of the installer.
	add("UPDATE `Property` SET `Value` = 'OLDERFOUND;NEWERFOUND;INVITE;NAME;PROXY' WHERE `Property` = 'SecureCustomProperties'")
	// What is replaced: every version up to and including this one.
	const inclusive = 0x100 | 0x200
	add("INSERT INTO `Upgrade` (`UpgradeCode`, `VersionMin`, `VersionMax`, `Attributes`, `ActionProperty`) VALUES ('{%s}', '0.0.0', '%s', %d, 'OLDERFOUND')",
		upgradeCode, version, inclusive)
	// A file without a version would never replace one that has a version.
	add("UPDATE `File` SET `Version` = '%s.0', `Language` = '1033' WHERE `File` = 'warren.exe'", version)
	add("CREATE TABLE `Environment` (`Environment` CHAR(72) NOT NULL, `Name` CHAR(255) NOT NULL LOCALIZABLE, " +
		"`Value` CHAR(255) LOCALIZABLE, `Component_` CHAR(72) NOT NULL PRIMARY KEY `Environment`)")
	add("INSERT INTO `Environment` (`Environment`, `Name`, `Value`, `Component_`) VALUES ('Path', '=-*PATH', '[~];[Folder]', 'Program')")
	schedule("RemoveEnvironmentStrings", "", 3300)
	schedule("WriteEnvironmentStrings", "", 5200)
	return out
}
