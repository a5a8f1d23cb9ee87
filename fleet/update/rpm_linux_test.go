package update

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/testing/needtest"
)

func TestAnRPMThatDemandsSignaturesTakesTheSignedHash(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "rpm", "rpmbuild")
	root := t.TempDir()
	shell := func(script string) (string, error) {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput()
		return string(out), err
	}

	const spec = "Name: warren\nVersion: 1\nRelease: 1\nSummary: x\nLicense: x\nBuildArch: noarch\n%description\n%files\n"
	must(t, os.WriteFile(root+"/spec", []byte(spec), 0o600))
	if out, err := shell(fmt.Sprintf("rpmbuild -bb --dbpath %[1]s/build -D '_topdir %[1]s' %[1]s/spec", root)); err != nil {
		t.Fatal(out)
	}
	file := root + "/RPMS/noarch/warren-1-1.noarch.rpm"
	program, _ := exec.LookPath("rpm")
	strictRPM := fmt.Sprintf("%s --root %s -D '_pkgverify_level all' ", program, root) // the default of rpm 6
	if out, _ := shell(strictRPM + "-U " + file); !strings.Contains(out, "no signature") {
		t.Fatalf("rpm demands no signature: %s", out)
	}

	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) }))
	defer server.Close()
	publication := &jobv1.Publication{Version: "1", Packages: []*jobv1.PublishedPackage{publishedAs("amd64.rpm", read(file))}}
	line, _, err := InstallLines(publication, []string{server.URL + "/"}, "link")
	must(t, err)
	scripts := map[string]string{"uname": "echo x86_64", "packed": "", "rpm": strictRPM + `"$@" && mv "$PATH/packed" "$PATH/warren"`}
	if out, err := paste(t, []string{"sh", "id", "mktemp", "rm", "mv", "head", "sha256sum", "curl"}, scripts, "sh", "-c", line); err != nil {
		t.Errorf("the install line: %v\n%s", err, out)
	}

	h := host{root: root, isLocked: func(string) bool { return false }}
	h.run = func(_ context.Context, _ string, args ...string) (string, error) {
		return shell(strictRPM + strings.Join(args, " "))
	}
	if err := h.recordPackage(t.Context(), trial{Format: formatRPM, Package: file}); err != nil {
		t.Errorf("an update: %v", err)
	}
}
