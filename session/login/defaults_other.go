//go:build !darwin

package login

// The PATH of a login, as in Debian's login.defs.
const (
	pathOfRoot = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	pathOfUser = "/usr/local/bin:/usr/bin:/bin:/usr/local/games:/usr/games"
)

// plainUTF8 is the locale for UTF-8 without a language.
const plainUTF8 = "C.UTF-8"
