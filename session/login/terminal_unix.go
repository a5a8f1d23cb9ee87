//go:build unix

package login

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// commonTerm is a terminal type that nearly every emulator understands.
const commonTerm = "xterm-256color"

// FitTerminal replaces the terminal type and the locales with common ones if this machine lacks
// them.
func (v Variables) FitTerminal(ctx context.Context) {
	if !v.hasTerminfo(v["TERM"]) && v.hasTerminfo(commonTerm) {
		v["TERM"] = commonTerm
	}
	v.fitLocales(sync.OnceValue(func() []string { return installedLocales(ctx) }))
}

// hasTerminfo reports whether term is in one of the folders that ncurses searches (terminfo(5)).
// macOS names the subfolders in hexadecimal.
func (v Variables) hasTerminfo(term string) bool {
	folders := slices.Concat(
		[]string{"/etc/terminfo", "/lib/terminfo", "/usr/share/terminfo", "/usr/lib/terminfo", "/usr/local/share/terminfo"},
		filepath.SplitList(v["TERMINFO_DIRS"]), []string{v["TERMINFO"], v["HOME"] + "/.terminfo"})

	for _, folder := range folders {
		for _, layout := range []string{"%s/%.1s/%s", "%s/%.1x/%s"} {
			if _, err := os.Stat(fmt.Sprintf(layout, folder, term, term)); err == nil {
				return true
			}
		}
	}
	return false
}

// fitLocales replaces missing locales with plain UTF-8. It checks every category, because a single
// missing locale leaves a program in ASCII.
func (v Variables) fitLocales(installed func() []string) {
	for _, name := range []string{
		"LANG", "LC_ALL", "LC_CTYPE", "LC_COLLATE", "LC_MESSAGES", "LC_MONETARY", "LC_NUMERIC", "LC_TIME",
		"LC_ADDRESS", "LC_IDENTIFICATION", "LC_MEASUREMENT", "LC_NAME", "LC_PAPER", "LC_TELEPHONE",
	} {
		if v[name] == "" || v[name] == plainUTF8 {
			continue
		}

		same := func(locale string) bool { return normalLocale(locale) == normalLocale(v[name]) }
		if len(installed()) > 0 && !slices.ContainsFunc(installed(), same) {
			v[name] = plainUTF8
		}
	}
}

// installedLocales lists the system's locales. The list is empty if the system provides none, as
// with musl, which accepts any name.
func installedLocales(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "/usr/bin/locale", "-a").Output()
	return strings.Fields(string(out))
}

// normalLocale spells the character set as glibc does: de_DE.UTF-8 is de_DE.utf8.
func normalLocale(locale string) string {
	language, charset, _ := strings.Cut(locale, ".")
	return language + "." + strings.ToLower(strings.ReplaceAll(charset, "-", ""))
}
