//go:build unix

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
	"warren/test/harness"
)

func (o *daemon) rows(table string) int { return len(read[[]struct{}](o, "register", "list", table)) }

// The leader dies in the middle of an import, which neither loses nor doubles a row. Then the
// register is read with one controller left, and with none.
func TestTheRegisterOutlivesTheControllers(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	controllers := append(m.grow(hq, "hq-2", "hq-3"), hq)
	anna, till := m.join(hq, "anna", "--role", "technician", "--admin"), m.join(hq, "till")
	agree(t, append(controllers, anna, till)...)

	const count = 20_000
	var text strings.Builder
	text.WriteString("Name,Email\n")
	for i := range count {
		fmt.Fprintf(&text, "Person %d,p%[1]d@firm.example\n", i)
	}
	file := filepath.Join(t.TempDir(), "people.csv")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	name := anna.leader()
	leader := controllers[slices.IndexFunc(controllers, func(o *daemon) bool { return o.name == name })]
	ended := make(chan harness.Result, 1)
	go func() { ended <- anna.run("register", "import", "people", file, "--yes") }()
	until(t, timeout, "the import has begun", func() bool { return hq.run("register", "list", "people", "--limit", "1").Stdout != "" })
	leader.crash()
	if r := <-ended; r.Code != 0 {
		until(t, timeout, "the import is repeated", func() bool { return anna.run("register", "import", "people", file, "--yes").Code == 0 })
	}
	if got := anna.rows("people"); got != count {
		t.Fatalf("%d people after an import of %d", got, count)
	}
	leader.up()
	until(t, timeout, "every controller has the rows", func() bool {
		return hq.run("register", "show", "people", fmt.Sprint("Person ", count-1)).Code == 0
	})

	for _, o := range append(controllers, anna) {
		o.crash()
	}
	anna.up()
	if r := anna.run("register", "show", "people", "p7@firm.example"); !strings.Contains(r.Stdout, "Person 7") || !strings.Contains(r.Stderr, " old): no controller answers") {
		t.Errorf("with every controller down: %v", r)
	}
	hq.up()
	if r := hq.run("register", "list", "people", "--limit", "1"); !strings.Contains(r.Stderr, fmt.Sprint("of ", count)) || !strings.Contains(r.Stderr, "no leader") {
		t.Errorf("on a controller without a quorum: %v", r)
	}
	if _, err := os.Stat(filepath.Join(till.dir, "register")); err == nil {
		t.Error("a device holds a copy")
	}
}
