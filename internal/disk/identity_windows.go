package disk

import (
	"fmt"
	"os"

	"golang.org/x/sys/windows"
)

// identityOf returns a word that stays with a file when it is written, renamed or given to another user, and that no copy
// of it has.
func identityOf(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var info windows.ByHandleFileInformation
	err = windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info)
	return fmt.Sprintf("%d.%d", info.FileIndexHigh, info.FileIndexLow), err
}
