// Package sparse reads and copies files without visiting their holes. A scheduler's directory has
// files of many MiB in which little is written, and tests copy such directories hundreds of times.
package sparse

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

const blockSize = 16 << 10

var zeros [blockSize]byte

// Trim returns b without the zeros at its end.
func Trim(b []byte) []byte {
	for len(b) >= blockSize && bytes.Equal(b[len(b)-blockSize:], zeros[:]) {
		b = b[:len(b)-blockSize]
	}
	return bytes.TrimRight(b, "\x00")
}

// Read returns the content of a file without the zeros at its end, and the size with them.
func Read(path string) (content []byte, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	content = make([]byte, dataEnd(f, info.Size()))
	n, err := f.ReadAt(content, 0)
	if errors.Is(err, io.EOF) { // the file's owner has just shortened it
		return Trim(content[:n]), int64(n), nil
	}
	return Trim(content), info.Size(), err
}

// Write makes a file of the given size that begins with content. Zeros fill the rest.
func Write(path string, content []byte, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(Trim(content))
	return errors.Join(err, f.Truncate(size), f.Close())
}

// CopyFile copies a file.
func CopyFile(from, to string) error {
	content, size, err := Read(from)
	if err != nil {
		return err
	}
	return Write(to, content, size)
}

// CopyDir copies the files and directories below from into to.
func CopyDir(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		return CopyFile(filepath.Join(from, name), filepath.Join(to, name))
	})
}
