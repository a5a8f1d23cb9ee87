package statedir_test

import (
	"os"
	"testing"
	"time"

	"warren/node/platform"
	"warren/node/statedir"
)

func TestConsentIsNeverInherited(t *testing.T) {
	for name, event := range map[string]func(statedir.Files) error{
		"the machine leaves":      statedir.Files.Leave,
		"an older version leaves": func(f statedir.Files) error { return platform.Remove(f.Dir().NodeKey()) },
		"the withdrawal is damaged": func(f statedir.Files) error {
			if err := f.SaveSharing(false, time.Now()); err != nil {
				return err
			}
			return os.Truncate(f.Dir().Path("sharing"), 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := statedir.At(platform.Dir(t.TempDir()))
			expect := func(err error, want bool) {
				t.Helper()
				if _, keyErr := f.EnsureNodeKey(); err != nil || keyErr != nil {
					t.Fatal(err, keyErr)
				}
				if s, answered := f.Sharing(); answered != want || s.On != want {
					t.Fatalf("answered is %t and on is %t, want both %t", answered, s.On, want)
				}
			}
			expect(nil, false)
			expect(f.SaveSharing(true, time.Now()), true)
			expect(event(f), false)
		})
	}
}
