package login

// The PATH of a login, as the sshd of macOS has it. Root's must lack /usr/local/bin, which
// Homebrew gives to a user. Login shells add the folders of /etc/paths.
const (
	pathOfRoot = "/usr/bin:/bin:/usr/sbin:/sbin"
	pathOfUser = pathOfRoot
)

// plainUTF8 stands in for the locale C.UTF-8, which macOS has only since version 15.
const plainUTF8 = "en_US.UTF-8"
