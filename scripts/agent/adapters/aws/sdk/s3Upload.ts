/** Uploads in parts, for large files. Loaded when first used. */
export { Upload } from "@aws-sdk/lib-storage";
