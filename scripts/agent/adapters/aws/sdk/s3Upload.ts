/** Uploads in parts, for large files. Loaded when first used. */
export { CompleteMultipartUploadCommand } from "@aws-sdk/client-s3";
export { Upload } from "@aws-sdk/lib-storage";
