package patch

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
)

func wantError(t *testing.T, what any, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%v: got %v, want %q", what, err, want)
	}
}

func TestWhatMayBeAskedOfWindows(t *testing.T) {
	pin := hashMarker + strings.Repeat("aB", 32)
	for arg, want := range map[string]string{
		`C:\Grüße & Co\a b.MSI`: "", "d:/a.msi" + pin: "", `\\files\it\a.msi` + pin: "", "https://example.com/get?id=1" + pin: "", "winget:Mozilla.Firefox=1.2": "",
		"a.msi": "warren cp", "/tmp/a.msi": "warren cp", `\\?\C:\a.msi`: "whole path", `C:\a.exe` + pin: "whole path", `C:\a.exe`: "not a package",
		`C:\Temp\setup.exe`: `"C:\Temp\setup.exe" is not a package or an MSI`, "C:/setup.exe": "warren run", `Temp\a.msi`: `"Temp\a.msi" is not the whole path`,
		`\\files\it\a.msi`: "needs its hash", "https://example.com/a.msi": "needs its hash", `C:\a.msi` + hashMarker + "12": "64 digits",
		"http://example.com/a.msi" + pin: "https://", "https://u:p@example.com/a.msi" + pin: "no user", `C:\a" /x ".msi`: "not the path", "C:\\a\n.msi": "not the path",
	} {
		_, err := parseInstall(&jobv1.Action{Args: []string{arg}})
		wantError(t, arg, err, want)
	}
	for property, want := range map[string]string{"KEY_1=a b": "", "Key=a": "capitals", "A /x=": "capitals", "=": "capitals", "REBOOT=Force": "warren reboot", "A=\n": "one line", `A=" /x "`: "double quote"} {
		key, value, _ := strings.Cut(property, "=")
		_, err := parseInstall(&jobv1.Action{Args: []string{"C:/a.msi"}, Options: map[string]string{key: value}})
		wantError(t, property, err, want)
	}
	_, err := parseInstall(&jobv1.Action{Args: []string{"vim"}, Options: map[string]string{"A": "b"}})
	wantError(t, "a property without an MSI", err, "none is named")
	for arg, want := range map[string]string{"7-Zip 24.08 (x64)": "", "Büro™": "", codeA: "", "Adobe*": "not a package", "--all": "not a package", "": "not a package", "C:/a.msi": "by its MSI"} {
		_, err := parseRemove(&jobv1.Action{Args: []string{arg}})
		wantError(t, arg, err, want)
	}
	if got, want := formatProperties(map[string]string{"B": `x /y\`, "ALLUSERS": ""}), ` ALLUSERS="" B="x /y\"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

const codeA, codeB = "{AAAAAAAA-1111-2222-3333-444444444444}", "{BBBBBBBB-1111-2222-3333-444444444444}"

func TestHowAProgramIsRemoved(t *testing.T) {
	all := []program{
		{key: codeA, name: "Twin", version: "1", isMSI: true},
		{key: "twin", name: "Twin", version: "2"},
		{key: codeB, name: "warren", isMSI: true},
		{key: "alias", name: "Agent", uninstallCommand: "MsiExec.exe /X" + codeB},
		{key: "w", name: "Wrapped", uninstallCommand: `"C:\Windows\System32\MsiExec.exe" /I` + codeA},
		{key: "App_is1", name: "Inno App", quietCommand: `"C:\Program Files\App\unins000.exe" /SILENT`},
		{key: "b", name: "Bundle", isBundle: true, quietCommand: `C:\Package Cache\a.exe.d\Setup.EXE /uninstall /quiet`},
		{key: "c", name: "Bare", quietCommand: `cmd /c C:\x.exe`},
		{key: "l", name: "Loud", uninstallCommand: `C:\u.exe`},
		{key: "e", name: "Edge", quietCommand: `C:\u.exe`, noRemove: true},
	}
	for name, want := range map[string]string{
		"twin": "name one by its key, '" + codeA + "' (version 1), 'twin' (version 2)", strings.ToLower(codeA): "msiexec.exe|/x " + codeA,
		"Warren": "cannot remove warren", codeB: "cannot remove warren", "Agent": "cannot remove warren", "Wrapped": "msiexec.exe|/x " + codeA,
		"inno app": `C:\Program Files\App\unins000.exe|/SILENT /SUPPRESSMSGBOXES /NORESTART`, "Bundle": `C:\Package Cache\a.exe.d\Setup.EXE|/uninstall /quiet /norestart`,
		"Bare": `cmd|/c C:\x.exe`, "Loud": "no silent way", "Edge": "not removable", "inno": "['Inno App']",
	} {
		got := fmt.Sprint(similarNames(all, name))
		p, err := findProgram(all, name)
		if p != nil {
			var path, args string
			path, args, err = p.silentUninstaller()
			got = path + "|" + args
		}
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
		}
	}
	if got := versionsByName(all); got["Twin"] != "1, 2" || got["Loud"] != "-" {
		t.Errorf("versions: %v", got)
	}
}

func TestADownloadHasToHaveItsHash(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/gone" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, r.URL.Path)
	}))
	defer server.Close()
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte("/good")))
	for path, want := range map[string]string{"/good": "", "/other": "not the one given", "/gone": "404"} {
		wantError(t, path, installer{server.URL + path, sum}.copyTo(t.Context(), server.Client(), filepath.Join(t.TempDir(), "a.msi")), want)
	}
}
