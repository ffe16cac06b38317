// BoltError.swift: what can go wrong with a database file, with error messages for operators.
//
// We can't trust what we read from the file. The disk may have corrupted a page, another program may have written to
// it, or the file may have been truncated. So before using an offset, length or page number from a page, we check it
// against the size of the page or the file. A failed check throws one of these errors instead of crashing the process,
// which lets the member report the corruption and stop using the file.
//
// This module never opens files, so it's up to the caller to add the file name to the message.

/// A problem with the file, along with where it was found, or a request that had to be rejected.
package struct BoltError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: UInt8, Hashable, Sendable, CaseIterable {
        /// Problems with the file as a whole.
        case notABoltFile, noValidMeta, unsupportedPageSize, fileTooShort, mappingTooSmall
        /// A bad page reference, page header or element.
        case pageOutOfRange, wrongPageNumber, wrongPageType, nodeTooLong, elementOutsideNode
        /// A violation of the tree's structural invariants.
        case emptyNode, treeTooDeep, unevenDepth, keysOutOfOrder, separatorMismatch, pageUsedTwice, pageLost
        /// Problems with the freelist or a bucket.
        case freePageInUse, nestedInlineBucket, badBucketHeader
        /// Rejected requests. These don't mean the file is corrupt.
        case keySize, valueTooLarge, elementIsBucket, elementIsNotBucket, bucketMissing, fileFull
    }

    package let kind: Kind
    /// The page where the problem was found, or 0 if it isn't specific to a page.
    package let page: UInt64
    /// The byte offset within that page.
    package let offset: Int

    package init(_ kind: Kind, page: UInt64 = 0, at offset: Int = 0) {
        self.kind = kind
        self.page = page
        self.offset = offset
    }

    /// Whether the request was invalid or the file was full, as opposed to the file being corrupt or unreadable.
    package var isRejection: Bool {
        switch kind {
        case .keySize, .valueTooLarge, .elementIsBucket, .elementIsNotBucket, .bucketMissing, .fileFull: true
        default: false
        }
    }

    package var description: String { isRejection ? reason : "\(reason). \(remedy)" }

    /// What's wrong and where, without advice on how to fix it.
    package var reason: String { isRejection ? meaning : "page \(page), byte \(offset): \(meaning)" }

    private var meaning: String {
        switch kind {
        case .notABoltFile: "neither page 0 nor page 1 begins like the meta page of a B+tree file"
        case .noValidMeta: "both meta pages are corrupt (magic number, version or checksum), so the root is unknown"
        case .unsupportedPageSize: "the page size in the meta page is not a power of two from 1 KiB to 64 KiB"
        case .fileTooShort: "the file was truncated: its meta page counts more pages than it has"
        case .mappingTooSmall: "the file is longer than the address range reserved for it"
        case .pageOutOfRange: "a reference leads to a page that the file does not have"
        case .wrongPageNumber:
            "the page contains the number of another page: a write was lost or went to the wrong place"
        case .wrongPageType: "the tree refers to this page, but it is neither a branch nor a leaf"
        case .nodeTooLong: "the page header counts more elements or continuation pages than there are"
        case .elementOutsideNode: "the key or the value of an element is outside its page"
        case .emptyNode: "a node below the root has no elements"
        case .treeTooDeep: "the tree is impossibly deep, so a reference must lead back to a page above it"
        case .keysOutOfOrder: "keys are not in ascending order"
        case .separatorMismatch: "a key in a branch is not the first key of the child that it refers to"
        case .unevenDepth: "the leaves of a bucket are not all at the same depth"
        case .pageLost: "the page is neither used by the tree nor free"
        case .pageUsedTwice: "two references lead to the same page"
        case .freePageInUse: "the page is free although the tree uses it"
        case .nestedInlineBucket: "a bucket that is stored in a value contains another bucket"
        case .badBucketHeader: "the value of a bucket is too short for its header or its page"
        case .keySize: "a key must have 1 to 32768 bytes"
        case .valueTooLarge: "a value must be shorter than 2 GiB"
        case .elementIsBucket: "the key is the name of a bucket, not the key of a value"
        case .elementIsNotBucket: "the key belongs to a value, not to a bucket"
        case .bucketMissing: "the bucket does not exist"
        case .fileFull:
            "the file has grown to the address range reserved for it: compact and defragment, or restart "
                + "with a larger quota"
        }
    }

    private var remedy: String {
        switch kind {
        case .notABoltFile: "Check that the path is the database file"
        case .mappingTooSmall: "Start with a larger backend quota"
        case .fileTooShort:
            "Restore this member from a snapshot or from a healthy peer. If a process truncated the file, stop that "
                + "process first"
        default:
            "The file is corrupt: restore this member from a snapshot, or remove it and add it again so that a healthy "
                + "peer sends its state"
        }
    }
}
