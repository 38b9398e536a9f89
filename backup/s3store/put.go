package s3store

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// The client's own upload of a stream does not fit. It takes io.ErrUnexpectedEOF for the end of the content,
// needs three requests for the smallest file, and cannot abort an upload whose context has ended.

const (
	// partSize is how much of a backup is in memory. S3 takes 10,000 parts, so a backup can have 80 GiB.
	partSize = 8 << 20
	// abortLimit is how long the removal of a failed upload may take.
	abortLimit = 10 * time.Second
)

// part is the next piece of a stream.
type part struct {
	content bytes.Buffer
	isLast  bool
}

func (p *part) read(r io.Reader) error {
	p.content.Reset()
	n, err := p.content.ReadFrom(io.LimitReader(r, partSize))
	p.isLast = n < partSize
	return err
}

// sums returns the checksums by which the server refuses a damaged upload. Buckets with Object Lock demand
// the first, and the second is signed.
func (p *part) sums() (md5Base64, sha256Hex string) {
	weak := md5.Sum(p.content.Bytes())
	strong := sha256.Sum256(p.content.Bytes())
	return base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:])
}

// reader returns the content in a form that the client can send again.
func (p *part) reader() (*bytes.Reader, int64) {
	return bytes.NewReader(p.content.Bytes()), int64(p.content.Len())
}

func (s *store) Put(ctx context.Context, name string, r io.Reader) error {
	key := s.prefix + name
	p := &part{}
	if err := p.read(r); err != nil {
		return err
	}
	if p.isLast {
		body, size := p.reader()
		weak, strong := p.sums()
		options := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption}
		_, err := s.client.PutObject(ctx, s.bucket, key, body, size, weak, strong, options)
		return s.failed(err)
	}
	upload, err := s.client.NewMultipartUpload(ctx, s.bucket, key, minio.PutObjectOptions{ServerSideEncryption: s.encryption}) // parts inherit it
	if err != nil {
		return s.failed(err)
	}
	if err = s.putParts(ctx, key, upload, p, r); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortLimit)
		defer cancel()
		if left := s.client.AbortMultipartUpload(ctx, s.bucket, key, upload); left != nil {
			err = fmt.Errorf("%w; its parts may stay until a lifecycle rule aborts the upload: %v", err, left)
		}
	}
	return s.failed(err)
}

// putParts uploads p and the rest of r. The object appears only with the last request.
func (s *store) putParts(ctx context.Context, key, upload string, p *part, r io.Reader) error {
	var sent []minio.CompletePart
	for p.content.Len() > 0 {
		options := minio.PutObjectPartOptions{DisableContentSha256: true} // no signature for each chunk, which some services lack
		options.Md5Base64, options.Sha256Hex = p.sums()
		body, size := p.reader()
		stored, err := s.client.PutObjectPart(ctx, s.bucket, key, upload, len(sent)+1, body, size, options)
		if err != nil {
			return err
		}
		sent = append(sent, minio.CompletePart{PartNumber: len(sent) + 1, ETag: stored.ETag})
		if p.isLast {
			break
		}
		if err := p.read(r); err != nil {
			return err
		}
	}
	_, err := s.client.CompleteMultipartUpload(ctx, s.bucket, key, upload, sent, minio.PutObjectOptions{})
	return err
}
