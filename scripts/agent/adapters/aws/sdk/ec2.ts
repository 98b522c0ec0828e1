/**
 * The parts of EC2's client that the agent uses: seven of its hundreds of calls take a tenth of its
 * memory. Loaded when first used.
 */
export {
  AttachVolumeCommand,
  CreateTagsCommand,
  CreateVolumeCommand,
  DescribeImagesCommand,
  DescribeVolumesCommand,
  DetachVolumeCommand,
  EC2Client,
  TerminateInstancesCommand,
} from "@aws-sdk/client-ec2";
