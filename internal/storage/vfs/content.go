package vfs

import "slices"

const (
	sectorBytes  = 4096
	chunkSectors = 256
	chunkBytes   = sectorBytes * chunkSectors
)

// content holds the bytes of a file in memory. It is a table of chunks, which consist of sectors. Parts
// that were never written take no memory. Snapshots share sectors. A content may change a sector or chunk
// in place only if it carries the content's own token; otherwise it copies the sector or chunk first. A
// snapshot gives new tokens to both sides, so it copies only the chunk table (8 bytes per MiB).
//
// Invariant: bytes at and after sizeBytes are zero, or have no sector.
type content struct {
	sizeBytes int64
	token     *ownerToken
	chunks    []*chunk
}

// ownerToken is compared by address. It has a size so that no two tokens share an address.
type ownerToken struct{ _ byte }

type chunk struct {
	token        *ownerToken
	sectors      [chunkSectors]*[sectorBytes]byte
	sectorTokens [chunkSectors]*ownerToken
}

// snapshot returns an independent content with the same bytes.
func (c *content) snapshot() content {
	c.token = new(ownerToken)
	return content{sizeBytes: c.sizeBytes, token: new(ownerToken), chunks: slices.Clone(c.chunks)}
}

// readAt fills p with the bytes from offset on. The caller must not read past the size.
func (c *content) readAt(p []byte, offset int64) {
	for len(p) > 0 {
		within := offset % sectorBytes
		part := p[:min(int64(len(p)), sectorBytes-within)]
		if sector := c.sector(offset); sector != nil {
			copy(part, sector[within:])
		} else {
			clear(part)
		}
		p, offset = p[len(part):], offset+int64(len(part))
	}
}

// writeAt stores p at offset and extends the content if necessary.
func (c *content) writeAt(p []byte, offset int64) {
	c.sizeBytes = max(c.sizeBytes, offset+int64(len(p)))
	for len(p) > 0 {
		within := offset % sectorBytes
		part := p[:min(int64(len(p)), sectorBytes-within)]
		copy(c.ownSector(offset)[within:], part)
		p, offset = p[len(part):], offset+int64(len(part))
	}
}

// setSize cuts the content or extends it with zeros.
func (c *content) setSize(sizeBytes int64) {
	if sizeBytes < c.sizeBytes {
		c.cut(sizeBytes)
	}
	c.sizeBytes = sizeBytes
}

// cut removes everything from offset on, so that the content reads as zeros if it grows again.
func (c *content) cut(offset int64) {
	keepChunks := int((offset + chunkBytes - 1) / chunkBytes)
	if keepChunks < len(c.chunks) {
		clear(c.chunks[keepChunks:])
		c.chunks = c.chunks[:keepChunks]
	}
	last := int(offset / chunkBytes)
	if last >= len(c.chunks) || c.chunks[last] == nil {
		return
	}
	if within := offset % sectorBytes; within != 0 && c.sector(offset) != nil {
		clear(c.ownSector(offset)[within:])
		offset += sectorBytes - within
	}
	if int(offset/chunkBytes) == last { // otherwise the cut is in the chunk's last sector
		first := offset % chunkBytes / sectorBytes
		owned := c.ownChunk(last)
		clear(owned.sectors[first:])
		clear(owned.sectorTokens[first:])
	}
}

// sector returns the sector that contains offset, for reading. It is nil if nothing was written there.
func (c *content) sector(offset int64) *[sectorBytes]byte {
	index := int(offset / chunkBytes)
	if index >= len(c.chunks) || c.chunks[index] == nil {
		return nil
	}
	return c.chunks[index].sectors[offset%chunkBytes/sectorBytes]
}

// ownSector returns the sector that contains offset, for writing.
func (c *content) ownSector(offset int64) *[sectorBytes]byte {
	owned := c.ownChunk(int(offset / chunkBytes))
	index := offset % chunkBytes / sectorBytes
	if owned.sectors[index] == nil || owned.sectorTokens[index] != c.token {
		sector := new([sectorBytes]byte)
		if shared := owned.sectors[index]; shared != nil {
			*sector = *shared
		}
		owned.sectors[index], owned.sectorTokens[index] = sector, c.token
	}
	return owned.sectors[index]
}

func (c *content) ownChunk(index int) *chunk {
	if c.token == nil {
		c.token = new(ownerToken)
	}
	if index >= len(c.chunks) {
		c.chunks = append(c.chunks, make([]*chunk, index+1-len(c.chunks))...)
	}
	switch shared := c.chunks[index]; {
	case shared == nil:
		c.chunks[index] = &chunk{token: c.token}
	case shared.token != c.token:
		owned := *shared
		owned.token = c.token
		c.chunks[index] = &owned
	}
	return c.chunks[index]
}
