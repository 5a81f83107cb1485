package repository

import (
	"bytes"
	"context"
	"crypto/md5" // A bucket with object lock requires Content-MD5.
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"

	"github.com/minio/minio-go/v7"
)

// partBytes is the upload buffer. S3 allows 10,000 parts, so a file may have 78 GiB.
const partBytes = 8 << 20

// part buffers one part of an upload, so that its request has a length and checksums, and can be retried.
type part struct{ bytes.Buffer }

// fill reads the next part, and reports whether it is the last.
func (p *part) fill(content io.Reader) (last bool, err error) {
	p.Reset()
	n, err := p.ReadFrom(io.LimitReader(content, partBytes))
	return n < partBytes, err
}

func (p *part) checksums() (md5Base64, sha256Hex string) {
	md5Sum, sha256Sum := md5.Sum(p.Bytes()), sha256.Sum256(p.Bytes())
	return base64.StdEncoding.EncodeToString(md5Sum[:]), hex.EncodeToString(sha256Sum[:])
}

// put uploads content, and splits it into parts if it is large. It doesn't leave the splitting to minio-go,
// which would send Google Cloud Storage a stream of unknown size as one chunked request, without retries.
func (b *bucket) put(ctx context.Context, name string, content io.Reader, size int64) error {
	var p part
	// Content of unknown size may be large, so allocate a whole part at once. ReadFrom needs MinRead spare
	// bytes.
	if size < 0 {
		p.Grow(partBytes + bytes.MinRead)
	}
	last, err := p.fill(content)
	if err != nil {
		return err
	}
	if err := b.findRegion(ctx); err != nil {
		return b.wrapError("write", name, err)
	}
	if !last {
		return b.wrapError("write", name, b.putParts(ctx, b.prefix+name, &p, content))
	}
	md5Sum, sha256Sum := p.checksums()
	_, err = b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(p.Bytes()), int64(p.Len()), md5Sum, sha256Sum,
		minio.PutObjectOptions{DisableContentSha256: true})
	return b.wrapError("write", name, err)
}

// putParts uploads p and the rest of the content. After an error it aborts the upload.
func (b *bucket) putParts(ctx context.Context, key string, p *part, rest io.Reader) (err error) {
	id, err := b.client.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
			defer cancel()
			// If this fails, the bucket's lifecycle rule applies.
			_ = b.client.AbortMultipartUpload(ctx, b.name, key, id)
		}
	}()
	var parts []minio.CompletePart
	for p.Len() > 0 {
		o := minio.PutObjectPartOptions{DisableContentSha256: true}
		o.Md5Base64, o.Sha256Hex = p.checksums()
		sent, err := b.client.PutObjectPart(ctx, b.name, key, id, len(parts)+1, bytes.NewReader(p.Bytes()), int64(p.Len()), o)
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: sent.PartNumber, ETag: sent.ETag})
		if _, err := p.fill(rest); err != nil {
			return err
		}
	}
	_, err = b.client.CompleteMultipartUpload(ctx, b.name, key, id, parts, minio.PutObjectOptions{})
	return err
}
