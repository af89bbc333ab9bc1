"""The XML API that S3 and Google Cloud Storage share, and a server of S3 whose buckets demand encryption and checksums."""
import base64
import hashlib
import re
import uuid

from store_server import Answer, Request, StoreServer, elements, page, xml

MIN_PART_BYTES = 5 << 20


class BucketServer(StoreServer):
    # The header of a write that only creates, with its value.
    create_header = ("If-None-Match", "*")

    def __init__(self) -> None:
        super().__init__()
        self.uploads: dict[str, dict[str, bytes]] = {}

    def answer(self, request: Request) -> Answer:
        (bucket, _, key), query = request.path[1:].partition("/"), request.query
        if bucket not in self.buckets:
            return error(404, "NoSuchBucket")
        if query.get("list-type") == "2":
            return self.list_objects(bucket, query)
        if "uploads" in query:
            self.uploads[name := uuid.uuid4().hex] = {}
            return xml(200, "InitiateMultipartUploadResult", elements({"UploadId": name}))
        if "uploadId" in query:
            return self.upload(request, bucket, key)
        if request.method == "PUT":
            header, value = self.create_header
            if self.has_conditions and request.headers.get(header) == value and key in self.buckets[bucket]:
                return error(412, "PreconditionFailed")
            return Answer(200, headers=self.put(bucket, key, request.body).headers)
        if not (blob := self.buckets[bucket].get(key)):
            return error(404, "NoSuchKey")
        if request.method == "DELETE":
            del self.buckets[bucket][key]
            return Answer(204)
        if request.headers.get("If-Match", blob.etag) != blob.etag:
            return error(412, "PreconditionFailed")
        return blob.read(request.headers.get("Range"), {})

    def upload(self, request: Request, bucket: str, key: str) -> Answer:
        name = request.query["uploadId"]
        if (parts := self.uploads.get(name)) is None:
            return error(404, "NoSuchUpload")
        if request.method == "PUT":
            parts[etag := f"{request.query['partNumber']}-{uuid.uuid4().hex}"] = request.body
            checksum = {name: value for name, value in request.headers.items() if name.lower() == "x-amz-checksum-sha256"}
            return Answer(200, headers={"ETag": f'"{etag}"', **checksum})
        del self.uploads[name]
        if request.method == "DELETE":
            return Answer(204)
        chosen = [parts[etag] for etag in re.findall(r"\d+-[0-9a-f]{32}", request.body.decode())]
        if any(len(part) < MIN_PART_BYTES for part in chosen[:-1]):
            return error(400, "EntityTooSmall")
        return xml(200, "CompleteMultipartUploadResult", elements({"ETag": self.put(bucket, key, b"".join(chosen)).etag}))

    def list_objects(self, bucket: str, query: dict[str, str]) -> Answer:
        after = bytes.fromhex(query.get("continuation-token", "")).decode() or query.get("start-after", "")
        keys, folders, last = page(self.buckets[bucket], query.get("prefix", ""), query.get("delimiter", ""), after)
        content = elements({"Name": bucket})
        for key in keys:
            blob = self.buckets[bucket][key]
            found = {"Key": key, "LastModified": blob.written.isoformat(), "ETag": blob.etag, "Size": len(blob.content)}
            content += f"<Contents>{elements(found)}</Contents>"
        content += "".join(f"<CommonPrefixes>{elements({'Prefix': folder})}</CommonPrefixes>" for folder in folders)
        return xml(200, "ListBucketResult", content + (elements({"NextContinuationToken": last.encode().hex()}) if last else ""))


class S3Server(BucketServer):
    """As a bucket with object lock and a policy that demands one key in KMS. It does not check signatures."""

    kms_key = "arn:aws:kms:eu-west-1:111122223333:key/lake"

    def answer(self, request: Request) -> Answer:
        query, headers = request.query, request.headers
        if "uploads" in query or (request.method == "PUT" and "uploadId" not in query):
            named = headers.get("x-amz-server-side-encryption"), headers.get("x-amz-server-side-encryption-aws-kms-key-id")
            if named != ("aws:kms", self.kms_key):
                return error(403, "AccessDenied")
        checksum = base64.b64encode(hashlib.sha256(request.body).digest()).decode()
        if request.method == "PUT" and headers.get("x-amz-checksum-sha256") != checksum:
            return error(400, "InvalidRequest", "a checksum is required with object lock")
        if "delete" not in query:
            return super().answer(request)
        keys = re.findall("<Key>([^<]*)</Key>", request.body.decode())
        for key in keys:
            self.buckets[request.path.strip("/")].pop(key, None)
        return xml(200, "DeleteResult", "".join(f"<Deleted><Key>{key}</Key></Deleted>" for key in keys))


def error(status: int, code: str, message: str = "") -> Answer:
    return xml(status, "Error", elements({"Code": code, "Message": message or code}))
