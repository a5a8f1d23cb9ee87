package account

// HomeOf returns the home folder of any user of this machine, as ~name does in a shell.
func HomeOf(name string) (string, error) {
	u, err := lookupUser(name)
	if err != nil {
		return "", err
	}
	return u.HomeDir, nil
}
