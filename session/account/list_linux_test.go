package account

import (
	"slices"
	"testing"
)

func TestLoginNames(t *testing.T) {
	got := loginNames("root:x:0:0::/root:/bin/bash\ntoor:x:0:0::/:/bin/sh\npostgres:x:105:110::/var/lib/postgresql:/bin/bash\n" +
		"www-data:x:33:33::/var/www:/usr/sbin/nologin\n+::::::\n# a comment\nkim:x:1000:1000::/home/kim:\n")
	if want := []string{"kim", "postgres"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
