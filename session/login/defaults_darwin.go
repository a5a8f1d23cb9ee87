package login

// The PATH of a login, as in macOS's sshd. Root's PATH must not include /usr/local/bin, which
// Homebrew makes a user's folder. Login shells add the folders of /etc/paths.
const (
	pathOfRoot = "/usr/bin:/bin:/usr/sbin:/sbin"
	pathOfUser = pathOfRoot
)

// plainUTF8 stands in for the locale C.UTF-8, which macOS has only since version 15.
const plainUTF8 = "en_US.UTF-8"
