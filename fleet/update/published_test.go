package update

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
)

func publishedAs(target, content string) *jobv1.PublishedPackage {
	return &jobv1.PublishedPackage{Target: target, Sha256: fmt.Sprintf("%x", sha256.Sum256([]byte(content))), Size: int64(len(content))}
}

// everyTarget publishes packages whose content is their target.
func everyTarget() *jobv1.Publication {
	publication := &jobv1.Publication{Version: "1.2.0"}
	for _, target := range installTargets() {
		publication.Packages = append(publication.Packages, publishedAs(target, target))
	}
	return publication
}

func TestPublishedPackageIsNotDisplaced(t *testing.T) {
	t.Parallel()
	s := NewPublishingStore(t.TempDir(), everyTarget)
	upload := func(content string) string {
		p := publishedAs("", content)
		if _, err := s.Write(t.Context(), &jobv1.WritePackageRequest{Sha256: p.GetSha256(), Size: p.GetSize(), Data: []byte(content)}); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(s.dir, p.GetSha256())
	}
	published, other := upload("amd64.deb"), upload("other")
	for _, file := range []string{published, other} {
		if err := os.Chtimes(file, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range maxFiles {
		upload(fmt.Sprint(i))
	}
	if fileSize(published) == 0 || fileSize(other) != 0 {
		t.Errorf("the published package has %d bytes, and the other %d", fileSize(published), fileSize(other))
	}
}

func TestNoForeignTextBecomesACommand(t *testing.T) {
	t.Parallel()
	const good = "https://[2001:db8::1]:1/p/"
	publication := everyTarget()
	publication.Packages = append(publication.Packages, publishedAs("x) foreign;; y", "x"))
	linux, windows, err := InstallLines(publication, []string{"https://[fe80::1%';foreign;']:1/p/", good}, "link")
	for _, line := range []string{linux, windows} {
		if err != nil || strings.Contains(line, "foreign") || strings.Contains(line, "\n") || !strings.Contains(line, good) {
			t.Errorf("%v: %s", err, line)
		}
	}
	if _, _, err := InstallLines(publication, []string{good}, "a'foreign"); err == nil {
		t.Error("a link with a quote was taken")
	}
	publication.Packages[0].Sha256 = "$(foreign)" + strings.Repeat("0", 54)
	if _, _, err := InstallLines(publication, []string{good}, "link"); err == nil {
		t.Error("a hash with a command was taken")
	}
}
