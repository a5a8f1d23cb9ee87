package broker

import "testing"

func TestUserNames(t *testing.T) {
	for user, want := range map[string]bool{
		"Anna Müller": true, `NT AUTHORITY\LocalService`: true, " anna": false, "anna ": false, "root\t": false, "a\nb": false,
	} {
		if isValidUserName(user, maxUser) != want {
			t.Errorf("%q: %v", user, !want)
		}
	}
}
